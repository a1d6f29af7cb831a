//! `holdfast disk`: lists the disks of an archive, or marks one as lost.

use anyhow::bail;
use api::footage::{DiskList, LostDisk, WrittenOffDisk};
use api::status::Disk;
use serde::Serialize;
use ureq::http::Method;

use super::colours;
use super::common::CommonArgs;
use super::human;
use super::table::{Table, cell, number};
use crate::client::{Verbatim, clean};

#[derive(clap::Subcommand, Clone, Debug)]
pub enum DiskCommand {
    /// Show the disks of a hub's or a site's archive
    List(CommonArgs),
    /// Mark a disk as permanently lost. Footage with no other copy is lost, and the disk can't be used again
    Lost(MarkLostArgs),
}

#[derive(clap::Args, Clone, Debug)]
pub struct MarkLostArgs {
    /// Folder or number of the disk, see `holdfast disk list`
    disk: String,
    /// Only report what would be lost
    #[arg(long)]
    dry_run: bool,
    /// Confirm: this can't be undone
    #[arg(long, conflicts_with = "dry_run")]
    yes: bool,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Serialize)]
struct LostOutput {
    #[serde(flatten)]
    disk: Verbatim<WrittenOffDisk>,
    dry_run: bool,
}

/// `holdfast disk`.
pub fn run(command: &DiskCommand) -> anyhow::Result<bool> {
    match command {
        DiskCommand::List(list) => show(list),
        DiskCommand::Lost(lost) => mark_lost(lost),
    }
}

fn show(args: &CommonArgs) -> anyhow::Result<bool> {
    let list = args.open()?.get_typed::<Verbatim<DiskList>>("disks", "/disks")?.value;
    let ok = list.disks.iter().all(|disk| disk.in_use || disk.given_up);
    args.show(ok, &list, &table(&list.disks).render(colours()))
}

fn table(disks: &[Disk]) -> Table {
    let mut table = Table::with_heading(&[">NUMBER", "FOLDER", "STATE", ">FREE", ">MISSING", "DETAIL"]);
    for disk in disks {
        table.row([
            number(disk.number.map_or("-".to_owned(), |number| number.to_string())),
            cell(&disk.dir),
            cell(match (disk.in_use, disk.given_up) {
                (true, _) => "in use",
                (_, true) => "lost",
                _ => "not in use",
            }),
            number(disk.free_bytes.map_or("-".to_owned(), human::bytes)),
            number(disk.away),
            cell(&disk.detail),
        ]);
    }
    table
}

fn mark_lost(args: &MarkLostArgs) -> anyhow::Result<bool> {
    let client = args.common.open()?;
    let dry_run = args.dry_run || !args.yes;
    let request = LostDisk { disk: args.disk.clone(), dry_run };
    let disk = client.call::<WrittenOffDisk>(Method::POST, "/disks/lost", Some(&request))?;
    let what = format!(
        "{}: {} without a copy on another disk here",
        clean(&disk.dir),
        human::count(disk.segments, "segment")
    );
    if dry_run && !args.dry_run {
        bail!(
            "{what}; those without a copy elsewhere would be permanently lost, and the disk could not be \
             used again. Confirm with --yes"
        );
    }
    let outcome = match dry_run {
        true => "those without a copy elsewhere would be permanently lost",
        false => "they will be restored from the site or hub, and are lost if it has no copy",
    };
    args.common.show(true, &LostOutput { disk, dry_run }, &format!("{what}; {outcome}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_the_state_of_each_disk() {
        let disk = |in_use, given_up| Disk {
            dir: "/mnt/two".to_owned(),
            number: Some(1),
            in_use,
            given_up,
            away: 3,
            ..Disk::default()
        };
        for (disk, state) in
            [(disk(true, false), "in use"), (disk(false, false), "not in use"), (disk(false, true), "lost")]
        {
            let shown = table(&[disk]).render(false);
            assert!(shown.contains(state) && shown.contains("/mnt/two"), "{shown}");
        }
    }
}
