//! The last 24 hours of each site as a strip, kept up to date in the background: a request for 1,000 sites can't wait for it.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;

use api::footage::{BarSpan, BarState};
use service::workers::Worker;
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use crate::context::app::ApiState;
use crate::context::bar_span::overlay;
use crate::http::background;
use crate::timeline::bars::spans;
use crate::timeline::gaps::main_streams;

pub(crate) const LENGTH: Duration = Duration::from_secs(24 * 3600);
/// One point is five minutes.
const POINTS: u32 = 288;
/// A strip is renewed after this time at the earliest.
const AGE_MIN: Duration = Duration::from_secs(60);
/// The same while a hub node is down, as all others are for a moment after the start.
const AGE_MIN_UNSEEN: Duration = Duration::from_secs(5);
/// The share of a processor's time that strips may take is one in so many.
const SHARE: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_millis(20);

/// Runs until the API has ended.
pub(crate) async fn keep_up_to_date(shared: Weak<ApiState>, worker: &Worker) {
    loop {
        let began = wire::clock::now();
        let mut streams: Vec<_> = match shared.upgrade() {
            Some(shared) => shared.known().into_iter().collect(),
            None => return,
        };
        main_streams(&mut streams);
        let mut sites: BTreeMap<SiteId, Vec<StreamId>> = BTreeMap::new();
        for (site, stream) in streams {
            sites.entry(site).or_default().push(stream);
        }
        let mut age_min = AGE_MIN;
        for (site, streams) in sites {
            let Some(shared) = shared.upgrade() else { return };
            let began = wire::clock::now();
            let working = shared.clone();
            let name = site.clone();
            let strip =
                background::run(&shared.backgrounds, move |_| Ok(strip(&working, &name, &streams)?)).await;
            if let Ok(strip) = strip {
                if strip.iter().any(|span| span.state == BarState::Elsewhere) {
                    age_min = AGE_MIN_UNSEEN;
                }
                shared.strips.0.lock().insert(site, strip);
            }
            drop(shared);
            tokio::time::sleep((began.elapsed() * SHARE).max(PAUSE_MIN)).await;
        }
        worker.rest(age_min.saturating_sub(began.elapsed())).await;
    }
}

/// The worst of all cameras of a site.
fn strip(shared: &ApiState, site: &SiteId, streams: &[StreamId]) -> archive::Result<Vec<BarSpan>> {
    let now: UnixMicros = wire::clock::wall();
    let footage = shared.site_footage(site);
    let bar = |stream| {
        Ok(spans(
            shared.overview(&footage, (site, stream), TimeRange::new(now - LENGTH, now))?,
            LENGTH / POINTS,
        ))
    };
    Ok(overlay(&streams.iter().map(bar).collect::<archive::Result<Vec<_>>>()?))
}
