//! Stores reports in the vault's folder: one folder per drill, with a report for each site.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use api::drills::Report;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use wire::SiteId;
use wire::id::check_slug;

#[derive(Serialize, Deserialize)]
#[serde(transparent)]
struct StoredReport(Report);

impl VersionedState for StoredReport {}

#[derive(Clone, Debug)]
pub struct ReportStore {
    dir: Arc<PathBuf>,
}

impl ReportStore {
    /// The folder need not exist yet.
    pub fn new(dir: PathBuf) -> Self {
        Self { dir: Arc::new(dir) }
    }

    /// Stores a report atomically.
    pub fn save(&self, report: &Report) -> io::Result<()> {
        let folder = self.dir.join(&report.id);
        fs::create_dir_all(&folder)?;
        StateFile::new(folder.join(format!("{}.json", report.site))).save(&StoredReport(report.clone()))
    }

    /// The reports of a drill, site by site.
    pub fn reports(&self, id: &str) -> Vec<Report> {
        self.reports_of(id, |_| true)
    }

    /// Reads only the reports of some sites.
    pub fn reports_of(&self, id: &str, is_wanted: impl Fn(&str) -> bool) -> Vec<Report> {
        let Some(folder) = self.folder(id) else { return Vec::new() };
        let files = fs::read_dir(folder).into_iter().flatten().flatten().map(|file| file.path());
        let reports = files.filter(|path| path.extension().is_some_and(|extension| extension == "json"));
        let reports =
            reports.filter(|path| path.file_stem().and_then(|site| site.to_str()).is_some_and(&is_wanted));
        let read = reports.filter_map(|path| {
            let report = StateFile::<StoredReport>::new(&path).load();
            report.unwrap_or_else(|error| {
                tracing::warn!(path = %path.display(), %error, "can't read the report of a drill");
                None
            })
        });
        let by_site: BTreeMap<_, _> =
            read.map(|StoredReport(report)| (report.site.clone(), report)).collect();
        by_site.into_values().collect()
    }

    pub fn report(&self, id: &str, site: &SiteId) -> Option<Report> {
        let file = StateFile::<StoredReport>::new(self.folder(id)?.join(format!("{site}.json")));
        Some(file.load().ok()??.0)
    }

    /// All stored drills, latest first.
    pub fn ids(&self) -> Vec<String> {
        let folders = fs::read_dir(&*self.dir).into_iter().flatten().flatten();
        let mut ids: Vec<String> = folders.filter_map(|file| file.file_name().into_string().ok()).collect();
        ids.retain(|id| check_slug(id).is_ok());
        ids.sort_unstable_by(|one, other| other.cmp(one));
        ids
    }

    /// Ids come from requests and must not contain paths.
    fn folder(&self, id: &str) -> Option<PathBuf> {
        check_slug(id).ok().map(|()| self.dir.join(id))
    }
}

#[cfg(test)]
mod tests {
    use super::super::report::tests::passing_report;
    use super::*;

    #[test]
    fn only_stored_reports_are_found() {
        let dir = tempfile::tempdir().unwrap();
        let store = ReportStore::new(dir.path().join("drills"));
        assert!(store.ids().is_empty() && store.reports("drill-1").is_empty());
        let report = passing_report();
        let report_site = report.site.clone();
        store.save(&report).unwrap();
        store.save(&report).unwrap();
        assert_eq!((store.ids(), store.reports("drill-1")), (vec!["drill-1".to_owned()], vec![report]));
        assert_eq!(store.report("drill-1", &report_site), store.reports("drill-1").pop());
        assert_eq!(store.report("drill-2", &report_site), None);
        assert!(store.reports("../drills/drill-1").is_empty(), "an id is no path");
        // One that was torn by hand is passed over.
        fs::write(dir.path().join("drills/drill-1/shop-2.json"), "{").unwrap();
        assert_eq!(store.reports("drill-1").len(), 1);
    }
}
