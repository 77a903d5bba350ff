//! Plots long runs over time.

use std::path::Path;

use plotters::prelude::*;

use super::run::{Run, Sample};
use crate::error::BenchError;

const SIZE: (u32, u32) = (1200, 380);
const COLORS: [RGBColor; 6] = [
    RGBColor(0, 99, 177),
    RGBColor(16, 124, 65),
    RGBColor(202, 80, 16),
    RGBColor(135, 100, 184),
    RGBColor(122, 117, 116),
    RGBColor(195, 0, 82),
];

type Figure = fn(&Sample) -> f64;

/// Draws throughput, disk space and memory side by side, as an SVG file.
pub(super) fn draw(path: &Path, runs: &[Run]) -> Result<(), BenchError> {
    paint(path, runs).map_err(BenchError::drawing(path))
}

fn paint(path: &Path, runs: &[Run]) -> Result<(), Box<dyn std::error::Error>> {
    let figures: [(&str, Figure); 3] = [
        ("thousand puts per second", |sample| sample.puts.operations_per_second / 1000.0),
        ("disk of a node, MiB", |sample| (sample.disk_bytes >> 20) as f64),
        ("memory of a node, MiB", |sample| (sample.puts.rss_bytes >> 20) as f64),
    ];
    let minutes: Figure = |sample| sample.seconds / 60.0;
    let highest = |figure| runs.iter().flat_map(|run| &run.samples).map(figure).fold(1.0, f64::max) * 1.05;
    let area = SVGBackend::new(path, SIZE).into_drawing_area();
    area.fill(&WHITE)?;
    for ((title, figure), part) in figures.into_iter().zip(area.split_evenly((1, 3))) {
        let mut chart = ChartBuilder::on(&part)
            .caption(title, ("sans-serif", 18))
            .margin(12)
            .x_label_area_size(42)
            .y_label_area_size(48)
            .build_cartesian_2d(0.0..highest(minutes), 0.0..highest(figure))?;
        let whole = |value: &f64| format!("{value:.0}");
        chart.configure_mesh().x_desc("minutes").y_label_formatter(&whole).light_line_style(WHITE).draw()?;
        for (run, color) in runs.iter().zip(COLORS.iter().cycle()) {
            let (points, style) =
                (run.samples.iter().map(|at| (minutes(at), figure(at))), color.stroke_width(2));
            chart
                .draw_series(LineSeries::new(points, style))?
                .label(format!("{:?}, {}", run.part, run.side).to_lowercase())
                .legend(move |(x, y)| PathElement::new([(x, y), (x + 18, y)], style));
        }
        chart.configure_series_labels().position(SeriesLabelPosition::LowerRight).draw()?;
    }
    area.present()?;
    Ok(())
}
