//! Warns of columns that a sheet may have for another purpose, and that change what is recorded.

use catalog::settings::SiteSettings;
use input::hours::Hours;
use wire::text::excerpt;

use super::columns::Column;
use super::row::{Row, content};
use crate::mistakes::Mistake;
use crate::model::FleetFile;

/// Returns one warning for each such column that has an effect in this fleet.
pub(super) fn warnings(header: &Row, columns: &[Option<Column>], file: &FleetFile) -> Vec<Mistake> {
    let sites = || file.fleet.sites.iter().map(|site| &site.settings.site);
    let warning = |(cell, column): (&String, &Option<Column>)| {
        let effect = match column.as_ref()? {
            Column::OfFootage("hours") => switched_off(sites().flat_map(hours_of_cameras))?,
            Column::OfSite("hours") => {
                switched_off(sites().filter_map(|site| site.footage.hours.as_deref()))?
            }
            Column::OfSite("encrypt") if sites().any(|site| site.encrypt == Some(true)) => {
                "makes sites encrypt their footage, which the hub can't undo. If it means something else"
                    .to_owned()
            }
            _ => return None,
        };
        let shown = excerpt(content(cell));
        let message = format!("the column `{shown}` {effect}, give --ignore '{shown}'");
        Some(Mistake { line: Some(header.line), message })
    };
    header.cells.iter().zip(columns).filter_map(warning).collect()
}

fn hours_of_cameras(site: &SiteSettings) -> impl Iterator<Item = &str> {
    site.cameras.values().filter_map(|camera| camera.hours.as_deref())
}

/// Describes the effect by the first of these hours that leave out some time.
fn switched_off<'a>(stated: impl Iterator<Item = &'a str>) -> Option<String> {
    let first = stated.filter_map(|text| Hours::read(text).ok()).find(|hours| !hours.is_always())?;
    Some(format!(
        "switches cameras off outside its hours, so that one of them records only {}. If these are opening hours",
        first.share_of_week()
    ))
}
