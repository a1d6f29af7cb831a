//! `holdfast fleet export`

use api::fleet::FleetDescription;
use fleet_file::FleetFile;

use super::files::OutputArgs;
use crate::commands::finish;
use crate::commands::target::TargetArgs;

#[derive(clap::Args, Clone, Debug)]
pub(super) struct ExportArgs {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    target: TargetArgs,
}

impl ExportArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        let export = || {
            let fleet = self.target.open()?.get_typed::<FleetDescription>("fleet", "/fleet")?.value;
            self.output.write(&FleetFile { fleet, ..FleetFile::default() })
        };
        finish(self.output.json, export())
    }
}
