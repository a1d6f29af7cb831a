//! `holdfast-demo`, which `ops/demo.sh` builds and starts.

mod demo;

use std::process::ExitCode;

use clap::Parser;

fn main() -> ExitCode {
    match demo::run(&demo::Args::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("holdfast-demo: {}", wire::text::format_error_chain(&*error));
            ExitCode::FAILURE
        }
    }
}
