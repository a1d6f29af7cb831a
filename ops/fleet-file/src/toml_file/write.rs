//! Writes `fleet.toml`.

use std::collections::{BTreeMap, BTreeSet};

use api::fleet::{FleetCamera, FleetSettings, FleetSite};
use api::retention::RetentionLimit;
use catalog::settings::{
    Decimal, FootageSettings, MotionSensitivity, PartnerSettings, StreamSettings, UploadLimit, UploadWindow,
};
use toml_writer::{ToTomlKey, ToTomlValue, TomlStringBuilder};

use crate::keys::{CLASSES, Login, TIERS};
use crate::model::{CameraPath, FleetFile, PasswordSource};
use crate::partner::STREAMS;

/// Never writes a password. A login that all cameras of a site or of the file share is written once.
pub fn write(file: &FleetFile) -> String {
    let mut out = Out("# A fleet for `holdfast apply`.\n".to_owned());
    let of_file = shared(file.fleet.sites.iter().flat_map(|site| logins(file, site)));
    of_file.iter().for_each(|login| out.login(login));
    for profile in &file.fleet.profiles {
        out.section("profile");
        out.text("name", Some(&profile.name));
        out.labels(&profile.labels);
        out.settings(&profile.settings);
        out.other_cameras("profile.camera", profile.settings.site.cameras.iter());
    }
    for site in &file.fleet.sites {
        out.section("site");
        out.text("id", Some(&site.id));
        let mut labels = site.labels.clone();
        out.text("name", labels.remove(FleetSite::NAME));
        out.labels(&labels);
        out.put("camera_networks", site.camera_networks.as_ref().map(|all| list(all.iter().map(quoted))));
        out.put("ignore_profiles", site.ignore_profiles.then_some(true));
        out.settings(&site.settings);
        site.partner.iter().for_each(|partner| out.partner(partner));
        let of_site = shared(logins(file, site));
        of_site.iter().filter(|_| of_file.is_none()).for_each(|login| out.login(login));
        let footage = &site.settings.site.cameras;
        for (camera, login) in site.cameras.iter().zip(logins(file, site)) {
            out.camera(camera);
            if of_site.is_none() {
                out.login(&login);
            }
            footage.get(&camera.id).into_iter().for_each(|footage| out.footage(footage));
        }
        let defined: BTreeSet<_> = site.cameras.iter().map(|camera| &camera.id).collect();
        out.other_cameras("site.camera", footage.iter().filter(|(id, _)| !defined.contains(id)));
    }
    out.0
}

fn logins<'a>(file: &'a FleetFile, site: &'a FleetSite) -> impl Iterator<Item = Login> + 'a {
    site.cameras.iter().map(|camera| Login {
        username: camera.username.clone(),
        password: file.passwords.get(&CameraPath::new(&site.id, &camera.id)).cloned(),
    })
}

fn shared(mut logins: impl Iterator<Item = Login>) -> Option<Login> {
    logins.next().filter(|first| logins.all(|login| login == *first))
}

struct Out(String);

impl Out {
    fn section(&mut self, name: &str) {
        self.0 += &format!("\n[[{name}]]\n");
    }

    fn put(&mut self, key: &str, value: Option<impl ToString>) {
        self.0.extend(pair(key, value).map(|pair| pair + "\n"));
    }

    fn text(&mut self, key: &str, text: Option<impl AsRef<str>>) {
        self.put(key, text.map(quoted));
    }

    fn labels(&mut self, labels: &BTreeMap<String, String>) {
        let pairs = labels.iter().map(|(name, value)| pair(&name.to_toml_key(), Some(quoted(value))));
        self.put("labels", (!labels.is_empty()).then(|| inline_table(pairs)));
    }

    fn login(&mut self, login: &Login) {
        self.text("username", login.username.as_ref());
        match &login.password {
            Some(PasswordSource::File(name)) => self.text("password_file", Some(name)),
            Some(PasswordSource::Env(name)) => self.text("password_env", Some(name)),
            None => {}
        }
    }

    fn settings(&mut self, settings: &FleetSettings) {
        let limit = |limit| match limit {
            RetentionLimit::AtMost(most) => most.to_string(),
            RetentionLimit::None(_) => quoted("unlimited"),
        };
        let site = &settings.site;
        self.text("time_zone", site.time_zone.as_ref());
        self.footage(&site.footage);
        self.put("hub_keep_days_max", settings.hub_keep_days_max.map(limit));
        self.put("hub_keep_gb_max", settings.hub_keep_gb_max.map(limit));
        self.text("tier", site.tier.and_then(|tier| word(TIERS, &tier)));
        self.put("priority", settings.priority);
        self.put("uplink_mbit", settings.uplink_mbit);
        self.put("encrypt", site.encrypt);
        self.put("rate_mbit_max", site.rate_mbit_max);
        self.put("windows", site.windows.as_ref().map(|windows| list(windows.iter().map(upload_window))));
        self.put("limits", site.limits.as_ref().map(|limits| list(limits.iter().map(upload_limit))));
    }

    fn partner(&mut self, partner: &PartnerSettings) {
        self.text("partner", Some(partner.site.as_str()));
        self.put("partner_cameras", partner.cameras.as_ref().map(|cameras| list(cameras.iter().map(quoted))));
        self.text("partner_stream", partner.stream.and_then(|stream| word(STREAMS, &stream)));
        self.put("partner_keep_days_max", partner.keep_days_max);
        self.put("partner_keep_gb_max", partner.keep_gb_max);
    }

    fn footage(&mut self, footage: &FootageSettings) {
        self.put("keep_days_max", footage.keep_days_max);
        self.put("keep_gb_max", footage.keep_gb_max);
        self.text("replicate", footage.replicate.map(|mode| mode.name()));
        self.text("replicate_sub", footage.replicate_sub.map(|mode| mode.name()));
        self.put("event_before_s", footage.event_before_s);
        self.put("event_after_s", footage.event_after_s);
        self.put("event_kinds", footage.event_kinds.as_ref().map(|kinds| list(kinds.iter().map(quoted))));
        self.put("events_posted", footage.events_posted);
        self.put("onvif_events", footage.onvif_events);
        self.put("motion", footage.motion);
        let masks = |masks: &Vec<Vec<Decimal>>| {
            list(masks.iter().map(|mask| list(mask.iter().map(Decimal::to_string))))
        };
        self.put("motion_masks", footage.motion_masks.as_ref().map(masks));
        let sensitivity = footage.motion_sensitivity.and_then(|one| word(&MotionSensitivity::NAMES, &one));
        self.text("motion_sensitivity", sensitivity);
        self.put("metadata", footage.metadata);
        self.put("card", footage.card);
        self.put("hours", footage.hours.as_ref().map(quoted));
        self.put("sub_rate_mbit", footage.sub_rate_mbit);
        self.put("quirks", footage.quirks.as_ref().map(|quirks| list(quirks.iter().map(quoted))));
        self.put("stream", footage.streams.as_ref().map(|streams| list(streams.iter().map(stream))));
    }

    fn camera(&mut self, camera: &FleetCamera) {
        self.section("site.camera");
        self.text("id", Some(&camera.id));
        self.text("name", camera.name.as_ref());
        self.text("url", Some(&camera.url));
        self.text("sub_url", camera.sub_url.as_ref());
        self.text("onvif", camera.onvif.as_ref());
        self.put("rate_mbit", camera.rate_bps.map(|bps| bps as f64 / 1e6));
        self.put("audio", camera.audio);
        self.put("priority", camera.priority);
        self.put("single_session", camera.single_session);
        self.text("transport", camera.transport.map(|transport| transport.name()));
    }

    /// Those that have settings, but are defined elsewhere.
    fn other_cameras<'a>(
        &mut self,
        section: &str,
        cameras: impl Iterator<Item = (&'a String, &'a FootageSettings)>,
    ) {
        for (id, footage) in cameras.filter(|(_, footage)| **footage != FootageSettings::default()) {
            self.section(section);
            self.text("id", Some(id));
            self.footage(footage);
        }
    }
}

fn stream(stream: &StreamSettings) -> String {
    inline_table([
        pair("name", Some(quoted(&stream.name))),
        pair("url", stream.url.as_ref().map(quoted)),
        pair("transport", stream.transport.map(|transport| quoted(transport.name()))),
        pair("quirks", stream.quirks.as_ref().map(|quirks| list(quirks.iter().map(quoted)))),
        pair("replicate", stream.replicate.map(|mode| quoted(mode.name()))),
        pair("rate_mbit", stream.rate_mbit),
    ])
}

fn upload_window(window: &UploadWindow) -> String {
    inline_table([pair("from", Some(quoted(&window.from))), pair("to", Some(quoted(&window.to)))])
}

fn upload_limit(limit: &UploadLimit) -> String {
    inline_table([
        pair("class", word(CLASSES, &limit.class).map(quoted)),
        pair("from", limit.from.as_ref().map(quoted)),
        pair("to", limit.to.as_ref().map(quoted)),
        pair("rate_mbit_max", limit.rate_mbit_max),
        pair("percent_max", limit.percent_max),
    ])
}

fn word<T: PartialEq>(words: &[(&'static str, T)], value: &T) -> Option<&'static str> {
    words.iter().find(|(_, known)| known == value).map(|(word, _)| *word)
}

fn quoted(text: impl AsRef<str>) -> String {
    TomlStringBuilder::new(text.as_ref()).as_basic().to_toml_value()
}

fn pair(key: &str, value: Option<impl ToString>) -> Option<String> {
    value.map(|value| format!("{key} = {}", value.to_string()))
}

fn inline_table(pairs: impl IntoIterator<Item = Option<String>>) -> String {
    format!("{{ {} }}", pairs.into_iter().flatten().collect::<Vec<_>>().join(", "))
}

fn list(items: impl Iterator<Item = String>) -> String {
    format!("[{}]", items.collect::<Vec<_>>().join(", "))
}
