//! The last 24 hours of each site as a strip, kept up to date in the background: a request for 1,000 sites can't wait for it.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;

use api::footage::BarSpan;
use archive::timeline::runs::SiteRunIndex;
use wire::{SiteId, StreamId, UnixMicros};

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
/// The share of a processor's time that strips may take is one in so many.
const SHARE: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_millis(20);

/// Runs until the API has ended.
pub(crate) async fn keep_up_to_date(shared: Weak<ApiState>) {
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
        for (site, streams) in sites {
            let Some(shared) = shared.upgrade() else { return };
            let began = wire::clock::now();
            let working = shared.clone();
            let name = site.clone();
            let strip =
                background::run(&shared.backgrounds, move |_| Ok(strip(&working, &name, &streams)?)).await;
            if let Ok(strip) = strip {
                shared.strips.0.lock().insert(site, strip);
            }
            drop(shared);
            tokio::time::sleep((began.elapsed() * SHARE).max(PAUSE_MIN)).await;
        }
        tokio::time::sleep(AGE_MIN.saturating_sub(began.elapsed())).await;
    }
}

/// The worst of all cameras of a site.
fn strip(shared: &ApiState, site: &SiteId, streams: &[StreamId]) -> archive::Result<Vec<BarSpan>> {
    let now: UnixMicros = wire::clock::wall();
    let runs = SiteRunIndex::of(&shared.served.archive, site);
    let bar = |stream| spans(shared, &runs, (site, stream), (now - LENGTH, now), POINTS);
    Ok(overlay(&streams.iter().map(bar).collect::<archive::Result<Vec<_>>>()?))
}
