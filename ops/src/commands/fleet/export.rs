//! `holdfast fleet export`

use api::fleet::FleetDescription;
use fleet_file::FleetFile;

use super::files::OutputArgs;
use crate::commands::target::TargetArgs;

#[derive(clap::Args, Clone, Debug)]
pub struct ExportArgs {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    target: TargetArgs,
}

impl ExportArgs {
    pub(super) fn run(&self) -> anyhow::Result<bool> {
        let hub = self.target.open()?;
        let fleet = hub.get_typed::<FleetDescription>("fleet", "/fleet?camera_networks=true")?.value;
        self.output.write(&FleetFile { fleet, ..FleetFile::default() })
    }
}
