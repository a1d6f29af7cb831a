//! `holdfast camera`: finds, adds, changes and removes the cameras of a site.

mod arguments;
mod line;
mod render;
mod watch;

use anyhow::ensure;
use api::cameras::{
    AcceptedDevice, CameraDefinition, CameraPassword, CameraPatch, CameraRevision, CameraRollback,
    CameraSearch, ConfirmedCertificate, DeviceState, FoundDevice, FoundDevices, NewCameras,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use ureq::http::Method;

use super::password::read_password;
use super::{print, print_result};
use crate::client::{Client, Verbatim, clean};
pub use arguments::Action;
use arguments::{Add, Mode, Set, Settings, Site};

/// `holdfast camera`. Returns whether it has left no camera out.
pub fn run(command: &Action) -> anyhow::Result<bool> {
    let site = command.site();
    Session { client: site.common.open()?, site }.run(command)
}

/// The result of adding cameras.
#[derive(Serialize)]
struct Added<'a> {
    #[serde(flatten)]
    revision: Verbatim<CameraRevision>,
    /// What the search has found, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    devices: Option<&'a [FoundDevice]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    line_warning: Option<String>,
}

struct Session<'a> {
    client: Client,
    site: &'a Site,
}

impl Session<'_> {
    fn run(&self, action: &Action) -> anyhow::Result<bool> {
        let done = match action {
            Action::Find(find) => {
                let password = password_of(find.user.as_deref())?;
                let search =
                    CameraSearch { username: find.user.clone(), password, address: find.address.clone() };
                self.show(self.search(&search)?, render::devices)
            }
            Action::Add(add) => return self.add(add),
            Action::Set(set) => self.set(set),
            Action::Remove(remove) => {
                let path = self.path(&format!("cameras/{}?dry_run={}", remove.camera, remove.dry_run));
                self.show(self.client.call(Method::DELETE, &path, None::<&()>)?, render::revision)
            }
            Action::List(_) => self.show(self.get("camera-settings")?, render::cameras),
            Action::History(_) => self.show(self.get("camera-revisions")?, render::history),
            Action::Diagnose(diagnose) => {
                let path = format!("cameras/{}/diagnosis", diagnose.camera);
                self.show(self.get(&path)?, render::diagnosis)
            }
            Action::Restart(restart) => {
                let path = self.path(&format!("cameras/{}/restart", restart.camera));
                restart.options.run(&self.client, &self.site.common, &path).map(drop)
            }
            Action::Trust(trust) => {
                let path = format!("cameras/{}/certificate", trust.camera);
                let body = ConfirmedCertificate { fingerprint: trust.fingerprint };
                self.show(self.post(&path, &body)?, |pinned: &ConfirmedCertificate| {
                    format!(
                        "The certificate {} is pinned. Recording resumes within seconds.\n",
                        pinned.fingerprint
                    )
                })
            }
            Action::Accept(accept) => {
                let path = format!("cameras/{}/device", accept.camera);
                let body = AcceptedDevice { serial: accept.serial.clone() };
                self.show(self.post(&path, &body)?, |_: &AcceptedDevice| {
                    "The device is the camera from now on. Its footage so far stays marked.\n".to_owned()
                })
            }
            Action::Url(wanted) => watch::url(&self.client, wanted),
            Action::Sdp(wanted) => watch::sdp(&self.client, wanted),
            Action::Rollback(rollback) => {
                let Mode { dry_run, force } = rollback.mode;
                let body = CameraRollback { to: rollback.revision, base_revision: None, dry_run, force };
                self.show(self.post("camera-rollback", &body)?, render::revision)
            }
        };
        done.map(|()| true)
    }

    fn add(&self, add: &Add) -> anyhow::Result<bool> {
        note_doubts(&add.settings);
        let password = password_of(add.settings.user.as_deref())?;
        let submit = |proposals: Vec<CameraDefinition>| -> anyhow::Result<Added<'static>> {
            let cameras =
                proposals.into_iter().map(|proposal| define(proposal, add, password.clone())).collect();
            let body = NewCameras { cameras, dry_run: add.mode.dry_run, force: add.mode.force };
            let site = self.site.site.to_string();
            let before = line::of_site(&self.client, &site);
            let revision: Verbatim<CameraRevision> = self.post("cameras", &body)?;
            let line_warning = before.and_then(|before| line::warning(&site, &before, &revision));
            Ok(Added { revision, devices: None, line_warning })
        };
        if let Some(url) = add.settings.url.clone() {
            return self.show_added(&submit(vec![CameraDefinition { url, ..CameraDefinition::default() }])?);
        }
        let (username, address) = (add.settings.user.clone(), add.address.clone());
        let found = self.search(&CameraSearch { username, password: password.clone(), address })?;
        if !self.site.common.json {
            print(&render::devices(&found))?;
        }
        let proposals: Vec<_> = found.devices.iter().filter_map(|device| device.proposal.clone()).collect();
        if proposals.is_empty() {
            let all_added = found.devices.iter().all(|device| device.state == DeviceState::Added);
            ensure!(
                all_added && !found.devices.is_empty(),
                "found no new camera that can be recorded with this login"
            );
            return self.site.common.show(true, &found, "There is nothing new to add.\n");
        }
        ensure!(
            add.camera.is_none() || proposals.len() == 1,
            "nothing was added, since the device has {} new cameras for this one id. Leave the id out to add them all, or \
             choose one with --url: {}",
            proposals.len(),
            clean(&Vec::from_iter(proposals.iter().map(|proposal| proposal.url.as_str())).join(", "))
        );
        self.show_added(&Added { devices: Some(&found.devices), ..submit(proposals)? })
    }

    fn show_added(&self, added: &Added<'_>) -> anyhow::Result<bool> {
        let warning = added.line_warning.as_ref().map(|warning| format!("{warning}\n"));
        let left_out = render::left_out(added.devices.unwrap_or_default());
        let text = render::revision(&added.revision) + &warning.unwrap_or_default() + &left_out;
        self.site.common.show(left_out.is_empty(), added, &text)
    }

    fn set(&self, set: &Set) -> anyhow::Result<()> {
        note_doubts(&set.settings);
        let Settings { url, sub_url, onvif, user, name, audio, priority, single_session, transport } =
            set.settings.clone();
        let patch = CameraPatch {
            name,
            host: set.host.clone(),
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
        self.show(self.client.call(Method::PATCH, &path, Some(&patch))?, render::revision)
    }

    fn search(&self, search: &CameraSearch) -> anyhow::Result<Verbatim<FoundDevices>> {
        eprintln!("Searching for cameras at {}…", self.site.site);
        self.post("camera-search", search)
    }

    fn get<T: DeserializeOwned>(&self, rest: &str) -> anyhow::Result<Verbatim<T>> {
        Ok(self.client.fetch(&self.path(rest))?.value)
    }

    fn post<T: DeserializeOwned>(&self, rest: &str, body: &impl Serialize) -> anyhow::Result<Verbatim<T>> {
        self.client.call(Method::POST, &self.path(rest), Some(body))
    }

    fn show<T>(&self, answer: Verbatim<T>, render: fn(&T) -> String) -> anyhow::Result<()> {
        if self.site.common.json { print_result(true, &answer) } else { print(&render(&answer)) }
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
        if let Some(Ok(url)) = text.as_ref().map(|text| input::url::read_entered(text, scheme)) {
            url.tell(|note| eprintln!("note: {option} {note}"));
        }
    }
}

fn password_of(user: Option<&str>) -> anyhow::Result<Option<CameraPassword>> {
    let ask = |user| read_password(&format!("Camera password for {user}: ")).map(CameraPassword);
    user.filter(|user| !user.is_empty()).map(ask).transpose()
}
