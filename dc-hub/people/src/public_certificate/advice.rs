//! Asks the authority when to replace a certificate (ARI, RFC 9773). That is how the hub learns of a revocation.

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use cluster::config::AcmeConfig;
use enroll::certificate::first_certificate_in_pem;
use instant_acme::CertificateIdentifier;
use serde::Deserialize;
use wire::text::{excerpt, format_error_chain};
use wire::{UnixMicros, clock};

use super::kept::Certificate;
use super::transport::Transport;
use super::{PublicCertificate, schedule};

/// What the authority has last said about one certificate.
#[derive(Clone, Copy)]
pub(super) struct Advice {
    obtained: UnixMicros,
    window: Option<(UnixMicros, UnixMicros)>,
    /// Where in the window this node renews, from 0 to 1.
    share: f64,
    ask_again: Instant,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Directory {
    renewal_info: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RenewalInfo {
    suggested_window: Window,
}

#[derive(Deserialize)]
struct Window {
    start: String,
    end: String,
}

impl PublicCertificate {
    fn advice_on(&self, own: &Certificate) -> Option<Advice> {
        self.advice.lock().filter(|advice| advice.obtained == own.obtained_us)
    }

    pub(super) fn renewal_time(&self, own: &Certificate) -> UnixMicros {
        let advised = self.advice_on(own).and_then(|Advice { window, share, .. }| {
            window.map(|(start, end)| start + end.since(start).mul_f64(share))
        });
        schedule::advised_renewal_time(own.obtained_us, own.expires_us, advised)
    }

    /// Asks if that is due, and returns the time until the next question. Without an answer, the last one stands.
    pub(super) async fn follow_advice(&self, settings: &AcmeConfig, own: &Certificate) -> Duration {
        let first = || Advice {
            obtained: own.obtained_us,
            window: None,
            share: clock::seed() as f64 / u64::MAX as f64,
            ask_again: clock::now(),
        };
        let mut advice = self.advice_on(own).unwrap_or_else(first);
        if advice.ask_again <= clock::now() {
            let asked = ask(settings, own, &mut advice).await.unwrap_or_else(|error| {
                tracing::warn!(
                    why = excerpt(&format_error_chain(&*error)),
                    "can't ask the authority when to renew the public certificate"
                );
                None
            });
            advice.ask_again =
                clock::now() + schedule::advice_interval(own.obtained_us, own.expires_us, asked);
            *self.advice.lock() = Some(advice);
        }
        advice.ask_again.saturating_duration_since(clock::now())
    }
}

/// Returns when the authority wants to be asked again. The library would do this only with an account, which most nodes lack.
async fn ask(settings: &AcmeConfig, own: &Certificate, advice: &mut Advice) -> Result<Option<Duration>> {
    let transport = Transport::new(settings)?;
    let directory: Directory = serde_json::from_slice(&transport.get(settings.directory.as_str()).await?.1)?;
    let Some(url) = directory.renewal_info else { return Ok(None) };
    let id = CertificateIdentifier::try_from(&first_certificate_in_pem(&own.chain)?)
        .map_err(|why| anyhow!(why))?;
    let (head, body) = transport.get(&format!("{}/{id}", url.trim_end_matches('/'))).await?;
    let Window { start, end } = serde_json::from_slice::<RenewalInfo>(&body)?.suggested_window;
    let time = |text: String| text.parse::<jiff::Timestamp>().map(|time| UnixMicros(time.as_microsecond()));
    advice.window = Some((time(start)?, time(end)?));
    Ok(head
        .headers
        .get("retry-after")
        .and_then(|seconds| seconds.to_str().ok()?.parse().ok())
        .map(Duration::from_secs))
}
