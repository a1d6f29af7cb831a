//! Many recorders die at once, as after a bad rollout, and all are taken over.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::cluster::{Layout, play_with, recorder};

const SITES: u8 = 20;
/// Limit from the last kill until standbys have authority over all sites. It takes about 3 s on an idle machine.
const TAKEOVER: Duration = Duration::from_secs(20);

#[test]
fn twenty_recorders_that_die_at_once_are_all_taken_over() {
    play_with(Layout { hubs: 3, sites: SITES, one_camera: true, ..Layout::default() }, |cluster| {
        for site in &cluster.sites {
            site.kill()?;
        }
        let died = wire::clock::wall();
        let all = 0..cluster.sites.len();
        for site in all.clone() {
            cluster.await_standby((0, site))?;
        }
        let took = wire::clock::wall().since(died);
        ensure!(took < TAKEOVER, "it took {took:?}");
        for site in all {
            let standby = cluster.await_standby((0, site))?;
            cluster.await_recorded(&cluster.hubs[standby], site, died, 1.0)?;
            let why = cluster.why(0, site)?;
            ensure!(recorder(&why["known"]).is_some() && cluster.authority_changes(0, site)? == 1, "{why:#}");
        }
        Ok(())
    });
}
