//! The ratios at the end of a long run.

use super::Part;
use super::run::{Gets, PUT_BYTES, Round, Run, Sample};
use crate::measure::Spread;

/// The seconds at the start, and those at the end, whose throughput is compared.
const FIRST: f64 = 120.0;
const LAST: f64 = 60.0;
/// Large compactions come about once a minute, so a single minute may have two or none. This many seconds even that out.
const LATE: f64 = 300.0;

/// Describes a run in a few lines.
pub(super) fn render(run: &Run) -> String {
    let Some(end) = run.samples.last() else { return "no samples".to_owned() };
    let rate = |sample: &Sample| sample.puts.operations_per_second;
    // Intervals end slightly late.
    let first =
        run.samples.iter().enumerate().filter(|(at, sample)| *at == 0 || sample.seconds < FIRST * 1.05);
    let first = mean(first.map(|(_, sample)| rate(sample)));
    let [last, late] = [LAST, LATE].map(|seconds| {
        let start = end.seconds - seconds + LAST * 0.05;
        mean(run.samples.iter().filter(|sample| sample.seconds > start).map(rate))
    });
    let puts: f64 = run.samples.iter().map(|sample| sample.puts.operations as f64).sum();
    let written: f64 = run.samples.iter().map(|of| of.puts.written_bytes * of.puts.operations as f64).sum();
    let per_byte_put = |bytes: f64| bytes / (run.servers * PUT_BYTES) as f64 / puts;
    // A process is charged for a whole folio of the page cache, even if only one of its blocks goes to the disk.
    let on_disk = run
        .device_bytes
        .map_or(String::new(), |bytes| format!("; the disk writes {:.1}", per_byte_put(bytes as f64)));
    let versions = match run.part {
        Part::Overwrite => puts.min(run.keys as f64 + last * run.retention_seconds as f64),
        Part::Insert => puts,
    };
    let peak = |figure: fn(&Sample) -> u64| run.samples.iter().map(figure).max().unwrap_or(0) >> 20;
    let Gets { at_once, settled } = &run.gets;
    let small = Spread::of(settled.iter().map(|round| round.small)).median;
    [
        format!("{puts:.0} puts; last minute {last:.0} per second, {:.2} x the first two", last / first),
        format!("last five minutes {late:.0} per second, {:.2} x the first two", late / first),
        format!(
            "disk at the end {} MiB, {:.2} x the live and retained data; at most {} MiB",
            end.disk_bytes >> 20,
            end.disk_bytes as f64 / (versions * PUT_BYTES as f64),
            peak(|sample| sample.disk_bytes),
        ),
        format!("a server dirties {:.1} bytes per byte put{on_disk}", per_byte_put(written)),
        gets("at once", &[Round { small, large: *at_once }]),
        gets("once settled", settled),
        format!(
            "largest range {} MiB; memory at most {} MiB; elections during the writes: {}",
            peak(|sample| sample.largest_range_bytes),
            peak(|sample| sample.puts.rss_bytes),
            run.samples.iter().map(|sample| sample.elections).sum::<u64>(),
        ),
    ]
    .join("\n")
}

/// Describes the medians of some rounds of gets.
fn gets(when: &str, rounds: &[Round]) -> String {
    let median = |figure: fn(&Round) -> f64| Spread::of(rounds.iter().map(figure)).median;
    format!(
        "gets {when}: {:.0} per second, {:.2} x those on small data; of absent keys {:.2} x",
        median(|round| round.large.drawn),
        median(|round| round.large.drawn / round.small),
        median(|round| round.large.absent / round.small),
    )
}

fn mean(figures: impl Iterator<Item = f64>) -> f64 {
    let (sum, count) = figures.fold((0.0, 0.0), |(sum, count), figure| (sum + figure, count + 1.0));
    sum / count
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::endure::run::LargeGets;
    use crate::link::Protocol;
    use crate::load::Outcome;
    use crate::measure::Measured;

    #[test]
    fn the_last_minute_is_compared_with_the_first_two() {
        let nothing =
            Outcome { elapsed: Duration::from_secs(1), recorder: Default::default(), usage: Vec::new() };
        let sample = |(minute, rate): (u32, u32)| Sample {
            seconds: 60.1 * f64::from(minute),
            puts: Measured {
                operations_per_second: rate.into(),
                operations: 60 * u64::from(rate),
                written_bytes: 3.0 * 5.0 * PUT_BYTES as f64,
                ..Measured::of(Protocol::Batch, &nothing, 0)
            },
            disk_bytes: 2 * (1_000 + 60 * 100) * PUT_BYTES as u64,
            largest_range_bytes: u64::from(rate) << 20,
            elections: minute.into(),
        };
        let run = Run {
            part: Part::Overwrite,
            side: "ours".to_owned(),
            servers: 3,
            keys: 1_000,
            retention_seconds: 60,
            samples: (1..).zip([300, 100, 900, 200, 200, 100]).map(sample).collect(),
            device_bytes: Some(3 * 4 * 60 * 1_800 * PUT_BYTES as u64),
            gets: Gets {
                at_once: LargeGets { drawn: 400.0, absent: 700.0 },
                settled: [(500.0, 300.0), (1_000.0, 900.0), (2_000.0, 600.0)]
                    .map(|(small, drawn)| Round { small, large: LargeGets { drawn, absent: 1.5 * drawn } })
                    .into(),
            },
        };
        let text = render(&run);
        for expected in [
            "last minute 100 per second, 0.50 x the first",
            "last five minutes 300 per second, 1.50 x the first",
            "2.00 x the live",
            "5.0 bytes per byte put; the disk writes 4.0",
            "at once: 400 per second, 0.40 x those on small data; of absent keys 0.70 x",
            "settled: 600 per second, 0.60 x those on small data; of absent keys 0.90 x",
            "range 900 MiB",
            "elections during the writes: 21",
        ] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
    }
}
