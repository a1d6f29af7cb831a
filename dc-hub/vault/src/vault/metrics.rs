//! The vault's metrics.

use service::metrics::Encoder;
use wire::SiteId;

use super::Vault;

impl Vault {
    /// Leaves out sites that are not `in_service`.
    pub fn encode_metrics(&self, in_service: impl Fn(&SiteId) -> bool, metrics: &mut Encoder) {
        let ledgers = self
            .archive
            .map_ledgers(|_, record| Some((record.local_bytes(), !record.quarantined.is_empty())));
        metrics
            .gauge("holdfast_vault_bytes", "Bytes of complete segments in the vault.")
            .value(ledgers.iter().map(|(bytes, _)| bytes).sum::<u64>());
        metrics
            .gauge("holdfast_vault_open_segments", "Segments that are not complete yet.")
            .value(self.journal.open_segments());
        metrics
            .gauge("holdfast_vault_stopped", "1 after a failed write, until the daemon restarts.")
            .value(u32::from(self.poisoned().is_some()));
        metrics
            .gauge(
                "holdfast_quarantined_ledgers",
                "Ledgers quarantined because the site's and the hub's copies differ.",
            )
            .value(ledgers.iter().filter(|(_, quarantined)| *quarantined).count());
        let over_quota = self.over_quota();
        metrics
            .gauge(
                "holdfast_site_over_quota",
                "1 while the site is over its storage quota and its new footage is refused.",
            )
            .values(
                over_quota
                    .keys()
                    .filter(|site| in_service(site))
                    .map(|site| ([("site", site.as_str())], 1u32)),
            );
    }
}
