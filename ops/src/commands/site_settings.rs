//! `holdfast site settings`: what applies to a site and its cameras, and why.

use api::fleet::{AppliedSetting, DeliveryState, SettingSource, SiteSettingsView};
use wire::SiteId;

use super::colours;
use super::common::CommonArgs;
use super::table::{Table, cell};
use super::time::Clock;
use crate::client::clean;

/// Arguments of `holdfast site settings`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Site ID
    site: String,
    #[command(flatten)]
    common: CommonArgs,
}

pub(super) fn run(args: &Args) -> anyhow::Result<bool> {
    args.common.run(|hub| {
        let path = format!("/sites/{}/settings", SiteId::new(&args.site)?);
        let view = hub.fetch::<SiteSettingsView>(&path)?.value;
        let text = describe(&view, &Clock::system());
        Ok((view, text))
    })
}

fn describe(view: &SiteSettingsView, clock: &Clock) -> String {
    let mut table = Table::with_heading(&["CAMERA", "SETTING", "IN FORCE", "SET BY", "NOTE"]);
    for setting in &view.applied {
        let unknown = if setting.asked.is_some() { "(see the note)" } else { "(not set)" };
        let mut notes = notes(setting, clock).into_iter();
        table.row([
            cell(setting.camera.as_deref().unwrap_or("all")),
            cell(&setting.key),
            cell(setting.value.as_deref().unwrap_or(unknown)),
            cell(source(setting)),
            cell(notes.next().unwrap_or_default()),
        ]);
        notes.for_each(|note| table.row([cell(""), cell(""), cell(""), cell(""), cell(note)]));
    }
    let site = clean(&view.delivery.site);
    let detail = clean(&view.delivery.detail);
    let delivery = match view.delivery.state {
        DeliveryState::Applied => format!("{site} has these settings."),
        DeliveryState::NotJoined => format!("{site} gets these settings when it joins."),
        DeliveryState::Waiting => format!("{site} may still have earlier settings, since {detail}."),
        DeliveryState::Rejected => format!("{site} has rejected a change of its cameras: {detail}."),
    };
    format!(
        "{delivery}\n\n{}\nWhat isn't listed has its default, or is as the site's own site.toml says.\n",
        table.render(colours())
    )
}

fn notes(setting: &AppliedSetting, clock: &Clock) -> Vec<String> {
    let asked = setting.asked.as_ref().map(|asked| match setting.due_us {
        Some(due) => format!("{asked} waits until {}", clock.short(due)),
        None => format!("the hub asks for {asked}"),
    });
    asked.into_iter().chain(setting.notes.iter().cloned()).collect()
}

fn source(setting: &AppliedSetting) -> String {
    match setting.source {
        SettingSource::Default => "nobody".to_owned(),
        SettingSource::HubFiles => "the nodes' hub.toml".to_owned(),
        SettingSource::HubDefault => "the hub's default".to_owned(),
        SettingSource::Profile => format!("the profile {}", setting.profile.as_deref().unwrap_or_default()),
        SettingSource::EarlierPlan => "an earlier plan".to_owned(),
        SettingSource::Site => "the site's settings".to_owned(),
        SettingSource::Camera => "the camera's settings".to_owned(),
        SettingSource::SiteFile => "its site.toml".to_owned(),
    }
}
