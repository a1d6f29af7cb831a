//! `holdfast encryption`: the key for sites that encrypt, and the confirmation of their addresses.

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use anyhow::ensure;
use api::Outcome;
use api::encryption::{
    ConfirmAddresses, EncryptingSite, EncryptingSites, HubKeyHolders, NewHubKey, RecorderAddress,
    RecordingThere,
};
use enroll::recovery_key::RecoveryKey;
use service::secret_memory::protect_command;
use ureq::http::Method;

use super::account::with_message;
use super::common::CommonArgs;
use super::store::keys::{save_key, saved_key};
use super::table::{Table, cell};
use super::time::Clock;
use crate::client::clean;

#[derive(clap::Subcommand, Clone, Debug)]
pub enum EncryptionCommand {
    /// Make a recovery key unless the file has one, and print its fingerprint for hub.toml
    Key {
        /// If the hub has a store, name the file of `holdfast store init`
        #[arg(long, value_name = "FILE")]
        recovery_key_file: PathBuf,
        /// Print the result as JSON, on the last line of output
        #[arg(long)]
        json: bool,
    },
    /// Give the hub its key, at first and after all its nodes were lost
    Init {
        /// The hub gets a key that is derived from the one in this file
        #[arg(long, value_name = "FILE")]
        recovery_key_file: PathBuf,
        #[command(flatten)]
        common: CommonArgs,
    },
    /// List the sites that encrypt, with their confirmed and their new addresses
    Status(CommonArgs),
    /// Vouch that recorders at new addresses are still at their sites, so that they get their keys
    Confirm(ConfirmArgs),
}

#[derive(clap::Args, Clone, Debug)]
pub struct ConfirmArgs {
    /// Sites that wait for a confirmation
    #[arg(value_name = "SITE", required_unless_present = "all", conflicts_with = "all")]
    sites: Vec<String>,
    /// All sites that wait
    #[arg(long)]
    all: bool,
    /// Don't ask
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    common: CommonArgs,
}

impl EncryptionCommand {
    pub fn run(&self) -> anyhow::Result<bool> {
        match self {
            Self::Key { recovery_key_file, json } => key(recovery_key_file, *json),
            Self::Init { recovery_key_file, common } => common.run(|hub| {
                protect_command();
                let new = NewHubKey { key: RecoveryKey::read(recovery_key_file)?.hub_secret().into() };
                hub.call(Method::POST, "/encryption/init", Some(&new)).map(with_message::<HubKeyHolders>)
            }),
            Self::Status(common) => {
                let list = common.open()?.fetch::<EncryptingSites>("/encryption")?.value;
                let is_settled = list.sites.iter().all(|one| one.waiting.is_none());
                let text = match (list.sites.is_empty(), is_settled) {
                    (true, _) => "No site encrypts its footage.\n".to_owned(),
                    (_, true) => table(&list.sites),
                    _ => {
                        table(&list.sites)
                            + "\nIf these recorders are still at their sites, run `holdfast encryption confirm`.\n"
                    }
                };
                common.show(is_settled, &list, &text)
            }
            Self::Confirm(args) => args.run(),
        }
    }
}

fn key(file: &Path, json: bool) -> anyhow::Result<bool> {
    protect_command();
    if saved_key(file)?.is_none() {
        save_key(&RecoveryKey::random(), file)?;
    }
    let (fingerprint, shown) = (RecoveryKey::read(file)?.hub_secret().fingerprint(), file.display());
    let text = format!(
        "The recovery key is in {shown}. Keep it in a safe place, away from the hub and the sites: it opens all footage.\n\
         Write this under [encryption] in the hub.toml of every full node, and reload them:\n\n\
         recovery_fingerprint = \"{fingerprint}\"\n\nThen run `holdfast encryption init` with the same file.\n"
    );
    super::print_answer(json, true, &serde_json::json!({ "fingerprint": fingerprint }), &text)
}

impl ConfirmArgs {
    fn run(&self) -> anyhow::Result<bool> {
        let hub = self.common.open()?;
        let mut chosen = hub.fetch::<EncryptingSites>("/encryption")?.value.sites.clone();
        for site in &self.sites {
            ensure!(
                chosen.iter().any(|one| one.site == *site),
                "the hub knows no site `{site}` that encrypts"
            );
        }
        chosen.retain(|one| one.waiting.is_some() && (self.all || self.sites.contains(&one.site)));
        let (mut done, mut text) = (EncryptingSites::default(), String::new());
        if chosen.is_empty() {
            return self.common.show(true, &done, "Nothing waits for a confirmation.\n");
        }
        eprint!("{}", table(&chosen));
        if !self.yes {
            ensure!(
                !self.common.json && io::stdin().is_terminal(),
                "nothing was confirmed. If no recorder is stolen, add --yes"
            );
            super::ask_for_yes(
                "A thief would get all footage on the recorder. Are they all at their sites?",
            )?;
        }
        for some in chosen.chunks(ConfirmAddresses::SITES_MAX) {
            let sites =
                some.iter().filter_map(|one| Some((one.site.clone(), one.waiting.clone()?.id))).collect();
            let answer = hub.call::<Outcome<EncryptingSites>>(
                Method::POST,
                "/encryption/confirm",
                Some(&ConfirmAddresses { sites }),
            )?;
            done.sites.extend(answer.result.sites.iter().cloned());
            text += &format!("{}\n", clean(&answer.message));
        }
        self.common.show(done.sites.iter().all(|one| one.waiting.is_none()), &done, &text)
    }
}

fn table(sites: &[EncryptingSite]) -> String {
    let address = |at: &Option<RecorderAddress>| match at {
        None => "-".to_owned(),
        Some(at) if at.by_proxy => format!("{} (a proxy)", at.address),
        Some(at) if at.shared => format!("{} (shared)", at.address),
        Some(at) => at.address.clone(),
    };
    let clock = Clock::system();
    let mut table = Table::with_heading(&["SITE", "CONFIRMED AT", "WAITS AT", "RECORDS FROM THERE"]);
    let mut notes = String::new();
    for one in sites {
        let records = match (&one.waiting, &one.recording_there) {
            (None, _) => "-".to_owned(),
            (Some(_), None) => "not known".to_owned(),
            (Some(_), Some(there)) => recording(there, &clock),
        };
        let texts = [&one.site, &address(&one.confirmed), &address(&one.waiting), &records];
        table.row(texts.map(|text| cell(clean(text))));
        if one.old_key {
            notes +=
                &format!("! {} still encrypts for a recovery key that was replaced.\n", clean(&one.site));
        }
        if let Some(partner) = &one.plain_at {
            notes +=
                &format!("! {} doesn't encrypt, and has a copy of {}.\n", clean(partner), clean(&one.site));
        }
    }
    table.render(super::colours()) + &notes
}

fn recording(there: &RecordingThere, clock: &Clock) -> String {
    let cameras = api::status::human::count(there.cameras, "camera");
    let recorded = match there.since_us {
        Some(since) => format!("{} of {cameras}, since {}", there.recorded, clock.minute(since)),
        None if there.paused == there.cameras => format!("0 of {cameras}"),
        None => format!("NONE of {cameras}"),
    };
    match there.paused {
        0 => recorded,
        paused => format!("{recorded} ({paused} outside the hours of recording)"),
    }
}

#[cfg(test)]
mod tests {
    use wire::UnixMicros;

    use super::*;

    #[test]
    fn a_recorder_without_its_cameras_stands_out_from_a_shop_that_is_closed() {
        let hour = |hour: i64| UnixMicros(hour * 3_600_000_000);
        let shown = |recorded, paused, since_us| {
            recording(&RecordingThere { cameras: 8, recorded, paused, since_us }, &Clock::utc(hour(9)))
        };
        assert_eq!(shown(8, 0, Some(hour(4))), "8 of 8 cameras, since 04:00 UTC");
        assert_eq!(shown(0, 0, None), "NONE of 8 cameras");
        assert_eq!(shown(0, 8, None), "0 of 8 cameras (8 outside the hours of recording)");
    }
}
