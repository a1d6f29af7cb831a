//! Searches the typed events of several sites in all archives, with one question for each archive.

use std::collections::BTreeMap;

use api::events::{CameraMarks, TypedEvent};
use archive::{ArchiveReader, EventPosition, EventSearch, MarkSearch, Result, join_marks, merge_events};
use serde::de::DeserializeOwned;
use wire::SiteId;

use super::OtherArchives;
use super::link::ArchiveClient;
use super::questions::{About, Indexed};

/// Completes the sentence "on hub-1, which …" for an archive whose index of events is incomplete.
const INDEXING: &str = "is still indexing the events from before its update";

/// A page of the typed events that were found in all archives.
pub struct FoundPage {
    pub events: Vec<TypedEvent>,
    /// The position from which the search continues, or `None` on the last page.
    pub next: Option<EventPosition>,
    /// Why a site may have further events: for example "on hub-1, which is down".
    pub elsewhere: BTreeMap<SiteId, String>,
}

/// The marks of each camera's events, from all archives.
pub struct FoundMarks {
    pub cameras: Vec<CameraMarks>,
    /// Why there may be further marks: for example "on hub-1, which is down".
    pub elsewhere: Option<String>,
}

/// Returns a page of the sites' typed events, from this node's archive and all others. It blocks until they have answered or
/// failed.
pub fn search_events(
    own: &ArchiveReader,
    sites: &BTreeMap<SiteId, OtherArchives>,
    search: &EventSearch,
) -> Result<FoundPage> {
    // One event more than the limit tells whether there is another page.
    let search = EventSearch { limit: search.limit.saturating_add(1), ..search.clone() };
    let question = |sites| About::TypedEvents { sites, search: search.clone() };
    let here = |sites: &[SiteId]| own.search_events_of(sites, &search);
    let (answers, elsewhere) = ask_all(own, sites, &search, question, here)?;
    let (events, next) = merge_events(&search, answers);
    Ok(FoundPage { events, next, elsewhere })
}

impl OtherArchives {
    /// Returns the marks of a site's events, joined from this node's archive and all others. It blocks until they have answered
    /// or failed.
    pub fn event_marks(&self, own: &ArchiveReader, site: &SiteId, search: &MarkSearch) -> Result<FoundMarks> {
        let sites = [(site.clone(), self.clone())].into();
        let question = |_| About::EventMarks(search.clone());
        let (answers, mut elsewhere) =
            ask_all(own, &sites, &search.events, question, |_| own.event_marks(site, search))?;
        let mut all = BTreeMap::<String, CameraMarks>::new();
        for CameraMarks { camera, marks, amounts } in answers {
            let known =
                all.entry(camera.clone()).or_insert_with(|| CameraMarks { camera, ..CameraMarks::default() });
            known.marks.extend(marks);
            known.amounts.resize(known.amounts.len().max(amounts.len()), 0);
            known.amounts.iter_mut().zip(amounts).for_each(|(known, amount)| *known = amount.max(*known));
        }
        all.values_mut().for_each(|camera| join_marks(&mut camera.marks, search.step));
        let cameras = all.into_values().collect();
        Ok(FoundMarks { cameras, elsewhere: elsewhere.remove(site) })
    }
}

/// Returns what all archives have found, and why a site may have more. The other archives are asked at the same time, each with
/// one `question` about all its sites. `here` searches this node's own.
fn ask_all<T: DeserializeOwned + Send>(
    own: &ArchiveReader,
    sites: &BTreeMap<SiteId, OtherArchives>,
    search: &EventSearch,
    question: impl Fn(Vec<SiteId>) -> About + Sync,
    here: impl FnOnce(&[SiteId]) -> Result<Vec<T>>,
) -> Result<(Vec<T>, BTreeMap<SiteId, String>)> {
    let mut by_node = BTreeMap::<&str, Vec<&ArchiveClient>>::new();
    for archive in sites.values().flat_map(|others| &others.0.archives) {
        by_node.entry(archive.node()).or_default().push(archive);
    }
    let ask = |of_node: &[&ArchiveClient]| -> Option<Indexed<T>> {
        let first = of_node.first()?;
        let answer = first.ask(question(of_node.iter().map(|archive| archive.site().clone()).collect()));
        let answer = answer
            .and_then(|answer| serde_json::from_slice(&answer).map_err(|error| first.fail_unreadable(error)));
        of_node.iter().for_each(|archive| archive.share_failure_of(first));
        answer.ok()
    };
    let answers: Vec<_> = std::thread::scope(|scope| {
        let threads: Vec<_> = by_node.values().map(|of_node| scope.spawn(|| ask(of_node))).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    // This node's archive is read last: an event that is copied here in between is then in both answers, not in neither.
    let names: Vec<_> = sites.keys().cloned().collect();
    let Indexed { mut found, indexing, .. } = Indexed::read(own, &names, || here(&names))?;
    let mut elsewhere: BTreeMap<_, _> =
        indexing.into_iter().map(|site| (site, format!("on this machine, which {INDEXING}"))).collect();
    for (node, answer) in by_node.keys().zip(answers) {
        let Some(answer) = answer else { continue };
        found.extend(answer.found);
        elsewhere
            .extend(answer.indexing.into_iter().map(|site| (site, format!("on {node}, which {INDEXING}"))));
    }
    for (site, others) in sites {
        elsewhere.extend(
            others
                .unseen(search.range(), None)
                .into_iter()
                .next()
                .map(|period| (site.clone(), period.detail)),
        );
    }
    Ok((found, elsewhere))
}
