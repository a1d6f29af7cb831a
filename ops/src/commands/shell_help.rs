//! `holdfast completion`, and the manual pages for the packages.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::CommandFactory;
use clap_complete::Shell;

/// Arguments of `holdfast completion`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "To enable completion in the current shell: source <(holdfast completion bash)")]
pub struct CompletionArgs {
    shell: Shell,
}

impl CompletionArgs {
    /// `holdfast completion`
    pub fn run(&self, mut holdfast: clap::Command) -> anyhow::Result<()> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut holdfast, "holdfast", &mut script);
        super::print(&String::from_utf8(script)?)
    }
}

/// Arguments of `holdfast manual-pages`.
#[derive(clap::Args, Clone, Debug)]
pub struct ManualPagesArgs {
    dir: PathBuf,
}

impl ManualPagesArgs {
    /// `holdfast manual-pages`: one folder for each program.
    pub fn run(&self, holdfast: clap::Command) -> anyhow::Result<()> {
        write_pages(&self.dir.join("holdfast"), holdfast)?;
        write_pages(&self.dir.join("dc-hub"), arguments::hub::Arguments::command())?;
        write_pages(&self.dir.join("holdfast-gateway"), arguments::gateway::Arguments::command())?;
        write_pages(&self.dir.join("site-agent"), arguments::site::Arguments::command())
    }
}

fn write_pages(dir: &Path, command: clap::Command) -> anyhow::Result<()> {
    let write = || {
        std::fs::create_dir_all(dir)?;
        clap_mangen::generate_to(command, dir)
    };
    write().with_context(|| format!("write manual pages into {}", dir.display()))
}
