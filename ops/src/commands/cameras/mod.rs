//! `holdfast camera`: finds, adds, changes and removes the cameras of a site.

mod arguments;
mod render;

use anyhow::{Context, ensure};
use provision::bodies::{
    CameraDefinition, CameraPatch, CameraRollback, CameraSearch, ConfirmedCertificate, NewCameras,
};
use provision::findings::{DeviceState, FoundDevices};
use provision::password::CameraPassword;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::password::read_password;
use super::{finish, print, print_json};
use crate::client::Client;
use arguments::{Action, Add, Mode, Set, Settings, Site};

/// Arguments of `holdfast camera`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

/// `holdfast camera`
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let site = args.action.site();
    let done = site.target.open().and_then(|client| Session { client, site }.run(&args.action));
    finish(site.json, done.map(|()| true))
}

struct Session<'a> {
    client: Client,
    site: &'a Site,
}

impl Session<'_> {
    fn run(&self, action: &Action) -> anyhow::Result<()> {
        match action {
            Action::Find(find) => {
                let password = password_of(find.user.as_deref())?;
                let search =
                    CameraSearch { username: find.user.clone(), password, address: find.address.clone() };
                self.show(self.search(&search)?, render::devices)
            }
            Action::Add(add) => self.add(add),
            Action::Set(set) => self.set(set),
            Action::Remove(remove) => {
                let path = self.path(&format!("cameras/{}?dry_run={}", remove.camera, remove.dry_run));
                self.show(self.client.delete(&path)?, render::revision)
            }
            Action::List(_) => self.show(self.client.get(&self.path("camera-settings"))?, render::cameras),
            Action::History(_) => {
                self.show(self.client.get(&self.path("camera-revisions"))?, render::history)
            }
            Action::Diagnose(diagnose) => {
                let path = self.path(&format!("cameras/{}/diagnosis", diagnose.camera));
                self.show(self.client.get(&path)?, render::diagnosis)
            }
            Action::Trust(trust) => {
                let path = self.path(&format!("cameras/{}/certificate", trust.camera));
                let body = ConfirmedCertificate { fingerprint: trust.fingerprint };
                self.show(self.client.post(&path, &json!(body))?, |pinned: &ConfirmedCertificate| {
                    format!(
                        "The certificate {} is pinned. Recording resumes within seconds.\n",
                        pinned.fingerprint
                    )
                })
            }
            Action::Rollback(rollback) => {
                let Mode { dry_run, force } = rollback.mode;
                let body = CameraRollback { to: rollback.revision, base_revision: None, dry_run, force };
                self.show(self.client.post(&self.path("camera-rollback"), &json!(body))?, render::revision)
            }
        }
    }

    fn add(&self, add: &Add) -> anyhow::Result<()> {
        note_doubts(&add.settings);
        let password = password_of(add.settings.user.as_deref())?;
        let submit = |proposals: Vec<CameraDefinition>| {
            let cameras =
                proposals.into_iter().map(|proposal| define(proposal, add, password.clone())).collect();
            let body = NewCameras { cameras, dry_run: add.mode.dry_run, force: add.mode.force };
            self.client.post(&self.path("cameras"), &json!(body))
        };
        if let Some(url) = add.settings.url.clone() {
            return self.show(
                submit(vec![CameraDefinition { url, ..CameraDefinition::default() }])?,
                render::revision,
            );
        }
        let (username, address) = (add.settings.user.clone(), add.address.clone());
        let answer = self.search(&CameraSearch { username, password: password.clone(), address })?;
        let found: FoundDevices = self.parse(&answer)?;
        if !self.site.json {
            print(&render::devices(&found))?;
        }
        let mut proposals: Vec<_> =
            found.devices.iter().filter_map(|device| device.proposal.clone()).collect();
        if proposals.is_empty() {
            let all_added = found.devices.iter().all(|device| device.state == DeviceState::Added);
            ensure!(
                all_added && !found.devices.is_empty(),
                "found no new camera that can be recorded with this login"
            );
            return self.show(answer, |_: &FoundDevices| "There is nothing new to add.\n".to_owned());
        }
        if add.camera.is_some() && proposals.len() > 1 {
            eprintln!(
                "The id goes to the first of {} new cameras. Leave it out to add them all.",
                proposals.len()
            );
            proposals.truncate(1);
        }
        let mut revision = submit(proposals)?;
        revision["devices"] = json!(found.devices);
        self.show(revision, render::revision)
    }

    fn set(&self, set: &Set) -> anyhow::Result<()> {
        note_doubts(&set.settings);
        let Settings { url, sub_url, onvif, user, name, audio, priority, single_session, transport } =
            set.settings.clone();
        let patch = CameraPatch {
            name,
            url,
            sub_url,
            onvif,
            password: password_of(user.as_deref())?,
            username: user,
            rate_bps: None,
            audio,
            priority,
            single_session,
            transport,
            base_revision: set.base_revision,
            dry_run: set.mode.dry_run,
            force: set.mode.force,
        };
        let path = self.path(&format!("cameras/{}", set.camera));
        self.show(self.client.patch(&path, &json!(patch))?, render::revision)
    }

    fn search(&self, search: &CameraSearch) -> anyhow::Result<Value> {
        eprintln!("Searching for cameras at {}…", self.site.site);
        self.client.post(&self.path("camera-search"), &json!(search))
    }

    fn show<T: DeserializeOwned>(&self, mut answer: Value, render: fn(&T) -> String) -> anyhow::Result<()> {
        let parsed = self.parse(&answer)?;
        answer["ok"] = true.into();
        if self.site.json { print_json(&answer) } else { print(&render(&parsed)) }
    }

    fn parse<T: DeserializeOwned>(&self, answer: &Value) -> anyhow::Result<T> {
        T::deserialize(answer).with_context(|| self.client.unexpected("no camera data"))
    }

    fn path(&self, rest: &str) -> String {
        format!("/sites/{}/{rest}", self.site.site)
    }
}

/// The options take precedence over the proposal.
fn define(proposal: CameraDefinition, add: &Add, password: Option<CameraPassword>) -> CameraDefinition {
    let given = add.settings.clone();
    CameraDefinition {
        id: add.camera.clone().unwrap_or(proposal.id),
        name: given.name.or(proposal.name),
        sub_url: given.sub_url.or(proposal.sub_url),
        onvif: given.onvif.or(proposal.onvif),
        username: given.user,
        password,
        audio: given.audio,
        priority: given.priority,
        single_session: given.single_session,
        transport: given.transport,
        ..proposal
    }
}

/// The daemon reads the URLs in the same way, and reports what is wrong with them.
fn note_doubts(settings: &Settings) {
    let urls = [
        ("--url", &settings.url, "rtsp"),
        ("--sub-url", &settings.sub_url, "rtsp"),
        ("--onvif", &settings.onvif, "http"),
    ];
    for (option, text, scheme) in urls {
        if let Some(Ok(url)) = text.as_ref().map(|text| input::url::read(text, scheme)) {
            url.tell(|note| eprintln!("note: {option} {note}"));
        }
    }
}

fn password_of(user: Option<&str>) -> anyhow::Result<Option<CameraPassword>> {
    let ask = |user| read_password(&format!("Camera password for {user}: ")).map(CameraPassword);
    user.filter(|user| !user.is_empty()).map(ask).transpose()
}
