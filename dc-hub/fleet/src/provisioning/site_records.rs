//! Takes the audit records of sites into this node's own log, from where they reach the other nodes and the store.
//!
//! A stolen recorder can invent records. They carry its name, are about no other site, and come too slowly to push others out.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{bail, ensure};
use audit::{AuditLog, Record, Reported};
use control_log::ControlLog;
use futures::future::join_all;
use parking_lot::Mutex;
use provision::messages::{Request, Response};
use quinn::Connection;
use wire::text::{excerpt, excerpt_within};
use wire::token_bucket::TokenBucket;
use wire::{SiteId, UnixMicros, clock};

use super::links::call;

/// A site has the quota of one account: so many usual records at once, and then one in each interval.
const BURST: u32 = 2000;
const INTERVAL: Duration = Duration::from_secs(1);
const USUAL_RECORD_BYTES: f64 = 400.0;
/// No honest answer has more.
const RECORDS_MAX: usize = 1000;
const DETAIL_BYTES_MAX: usize = 4000;
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

pub(super) struct SiteRecords {
    pub(super) audit: AuditLog,
    pub(super) log: ControlLog,
    pub(super) quotas: Mutex<BTreeMap<SiteId, TokenBucket>>,
    /// The sites whose records couldn't be collected at the last attempt, or wait for their quota.
    pub(super) late: Mutex<BTreeSet<SiteId>>,
}

impl SiteRecords {
    /// Returns when the connection is closed.
    pub(super) async fn collect(&self, site: &SiteId, connection: &Connection) {
        while let Err(error) = self.follow(site, connection).await
            && connection.close_reason().is_none()
        {
            self.late.lock().insert(site.clone());
            tracing::warn!(%site, error = excerpt(&error.to_string()), "can't get the site's audit records; trying again");
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    async fn follow(&self, site: &SiteId, connection: &Connection) -> anyhow::Result<()> {
        let mut stored = None;
        loop {
            // A site answers only when it has records, so a question that stays open means that all have arrived.
            self.late.lock().remove(site);
            let sent = match call(connection, &Request::Audit { stored }).await? {
                Response::Audit(sent) if sent.records.len() <= RECORDS_MAX => sent,
                Response::Failed(why) => bail!(why),
                _ => bail!("the site gave an unexpected answer"),
            };
            let is_its = |other: &SiteId| other == site || self.log.state().is_partner_of(other, site);
            let records =
                Vec::from_iter(sent.records.into_iter().map(|record| reported(record, site, is_its)));
            let amount = (serde_json::to_vec(&records)?.len() as f64 / USUAL_RECORD_BYTES)
                .max(records.len().max(1) as f64);
            while let Err(wait) = self.take_quota(site, amount) {
                self.late.lock().insert(site.clone());
                tokio::time::sleep(wait).await;
            }
            let written = join_all(records.into_iter().map(|record| self.audit.try_append(record))).await;
            ensure!(written.into_iter().all(|is_stored| is_stored), "this node can't write its audit log");
            stored = Some(sent.end);
        }
    }

    fn take_quota(&self, site: &SiteId, amount: f64) -> Result<(), Duration> {
        let (mut quotas, now) = (self.quotas.lock(), clock::now());
        quotas
            .entry(site.clone())
            .or_insert_with(|| TokenBucket::full(now, BURST, INTERVAL))
            .overdraw(now, amount)
    }
}

/// `is_its` says whether the site has the footage of another.
fn reported(record: Record, by: &SiteId, is_its: impl Fn(&SiteId) -> bool) -> Record {
    let (site, detail) = match record.site {
        Some(site) if SiteId::new(&site).is_ok_and(|site| is_its(&site)) => (site, record.detail),
        Some(other) => (by.to_string(), format!("about site {other}; {}", record.detail)),
        None => (by.to_string(), record.detail),
    };
    let plausible =
        |(from, to): (UnixMicros, UnixMicros)| (from.clamp_to_plausible(), to.clamp_to_plausible());
    Record {
        who: excerpt(&record.who),
        action: excerpt(&record.action),
        site: Some(site),
        camera: record.camera.as_deref().map(excerpt),
        footage_us: record.footage_us.map(plausible),
        listed_us: record.listed_us.map(plausible),
        detail: excerpt_within(&detail, DETAIL_BYTES_MAX),
        reported: Some(Reported { by: by.to_string(), at_us: record.at_us.clamp_to_plausible() }),
        ..record
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_can_speak_neither_about_nor_for_another() {
        let (own, other) = (SiteId::new("shop-1").unwrap(), "shop-2".to_owned());
        let forged = Record {
            site: Some(other.clone()),
            reported: Some(Reported { by: other, at_us: clock::wall() }),
            ..Record::default()
        };
        let taken = reported(forged.clone(), &own, |site| *site == own);
        assert_eq!([taken.site.unwrap(), taken.reported.unwrap().by], ["shop-1"; 2]);
        assert_eq!(reported(forged, &own, |_| true).site.unwrap(), "shop-2", "it is that site's partner");
    }
}
