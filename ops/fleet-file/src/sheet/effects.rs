//! Refuses columns that a sheet may have for another purpose, and that change what is recorded.

use catalog::settings::SiteSettings;
use input::hours::Hours;
use wire::text::excerpt;

use super::columns::{Column, is_distinct};
use super::row::{Row, content};
use crate::mistakes::Findings;
use crate::model::FleetFile;

/// Finds a mistake in each such column that has an effect in this fleet.
pub(super) fn check(header: &Row, columns: &[Option<Column>], file: &FleetFile, findings: &mut Findings) {
    let sites = || file.fleet.sites.iter().map(|site| &site.settings.site);
    let mistake = |(cell, column): (&String, &Option<Column>)| {
        let (effect, distinct) = match column.as_ref().filter(|_| !is_distinct(cell))? {
            Column::OfFootage("hours") => {
                (switched_off(sites().flat_map(hours_of_cameras))?, "Recording Hours")
            }
            Column::OfSite("hours") => (
                switched_off(sites().filter_map(|site| site.footage.hours.as_deref()))?,
                "Site Recording Hours",
            ),
            Column::OfSite("encrypt") if sites().any(|site| site.encrypt == Some(true)) => {
                let effect =
                    "make sites encrypt their footage, which the hub can't undo. If it means something else";
                (effect.to_owned(), "Encrypt Footage")
            }
            _ => return None,
        };
        let shown = excerpt(content(cell));
        Some(format!(
            "the column `{shown}` would {effect}, remove it or give --ignore '{shown}'. Otherwise call it `{distinct}`"
        ))
    };
    for message in header.cells.iter().zip(columns).filter_map(mistake) {
        findings.mistake(header.line, message);
    }
}

fn hours_of_cameras(site: &SiteSettings) -> impl Iterator<Item = &str> {
    site.cameras.values().filter_map(|camera| camera.hours.as_deref())
}

/// Describes the effect by the first of these hours that leave out some time.
fn switched_off<'a>(stated: impl Iterator<Item = &'a str>) -> Option<String> {
    let first = stated.filter_map(|text| Hours::read(text).ok()).find(|hours| !hours.is_always())?;
    Some(format!(
        "switch cameras off outside its hours, so that one of them records only {}. If these are opening hours",
        first.share_of_week()
    ))
}
