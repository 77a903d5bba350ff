//! Tests of the consensus core through its public interface.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod codec;
mod dependencies;
mod fuzz_corpus;
mod regressions;
mod scenarios;
mod scenarios_runner;
mod settings;

// The fuzz targets include these files under the same names.
#[path = "generate/decode.rs"]
mod decode;
mod generate;
#[path = "generate/host.rs"]
mod host;
#[path = "generate/step.rs"]
mod step;
#[path = "generate/world.rs"]
mod world;
