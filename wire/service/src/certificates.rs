//! Warns before certificates expire: 30, 7 and 1 days before, and after they have expired. Each of these
//! warnings is logged once, and shown in the status and the metrics as long as it applies.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use api::status::CertificateStatus;
use wire::UnixMicros;
use wire::transport::{CertificateSubject, Identity};

use crate::metrics::Encoder;
use crate::workers::Workers;

const DAY: Duration = Duration::from_secs(24 * 3600);
/// How often to check certificates.
const LOOK: Duration = Duration::from_secs(60);

const JOINED: &str =
    "If the machine was set up with a join token or `dc-hub init`, its log says why it can't renew";

/// How close a certificate is to its expiry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Days30,
    Days7,
    Day1,
    Ended,
}

impl Stage {
    fn of(expires: UnixMicros, now: UnixMicros) -> Option<Self> {
        match expires.since(now) {
            Duration::ZERO => Some(Self::Ended),
            left if left <= DAY => Some(Self::Day1),
            left if left <= 7 * DAY => Some(Self::Days7),
            left if left <= 30 * DAY => Some(Self::Days30),
            _ => None,
        }
    }
}

/// A certificate of this daemon, or one that a site has shown to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// `None` for the authority's own certificate.
    pub holder: Option<CertificateSubject>,
    pub expires: UnixMicros,
}

/// A daemon's own certificate and that of its authority.
pub fn daemon_certificates(identity: &Identity) -> [Certificate; 2] {
    let own = Certificate { holder: Some(identity.holder().clone()), expires: identity.expires() };
    [own, Certificate { holder: None, expires: identity.authority_expires() }]
}

impl Certificate {
    /// A warning for people, if the certificate expires soon or has expired.
    pub fn warning(&self, now: UnixMicros) -> Option<String> {
        Stage::of(self.expires, now)?;
        let date = jiff::Timestamp::from_microsecond(self.expires.0).unwrap_or_default().strftime("%F UTC");
        let ends = match self.expires > now {
            true => format!("expires in {} ({date})", HumanDuration(self.expires.since(now))),
            false => format!("expired {} ago ({date})", HumanDuration(now.since(self.expires))),
        };
        Some(match &self.holder {
            Some(CertificateSubject::Site(site)) => format!(
                "the certificate of site {site} {ends}. The hub rejects expired certificates: create a new one with \
                `holdfast init DIR --site {site} --renew`. {JOINED}"
            ),
            Some(CertificateSubject::Hub(node)) => format!(
                "the certificate of hub node {node} {ends}. Sites reject expired certificates: create a new one with \
                `holdfast init DIR --hub {node} --renew`. {JOINED}"
            ),
            Some(CertificateSubject::Gateway(gateway)) => {
                format!("the certificate of gateway {gateway} {ends}. It renews it when it reaches the hub")
            }
            None => format!(
                "the certificate of the authority {ends}: create a new authority before that, see docs/guide/certificates.md"
            ),
        })
    }
}

impl fmt::Display for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.holder {
            Some(CertificateSubject::Site(site)) => write!(f, "site {site}"),
            Some(CertificateSubject::Hub(node)) => write!(f, "hub {node}"),
            Some(CertificateSubject::Gateway(gateway)) => write!(f, "gateway {gateway}"),
            None => f.write_str("authority"),
        }
    }
}

pub fn statuses(certificates: &[Certificate], now: UnixMicros) -> Vec<CertificateStatus> {
    let one = |certificate: &Certificate| CertificateStatus {
        holder: certificate.to_string(),
        expires_us: certificate.expires,
        warning: certificate.warning(now),
    };
    certificates.iter().map(one).collect()
}

/// Writes when they expire.
pub fn encode_metrics(certificates: &[Certificate], metrics: &mut Encoder) {
    let values = certificates.iter().map(|certificate| {
        let labels = match &certificate.holder {
            Some(CertificateSubject::Site(site)) => vec![("holder", "site"), ("site", site.as_str())],
            Some(CertificateSubject::Hub(_)) => vec![("holder", "hub")],
            Some(CertificateSubject::Gateway(gateway)) => {
                vec![("holder", "gateway"), ("site", gateway.site.as_str()), ("gateway", &gateway.name)]
            }
            None => vec![("holder", "authority")],
        };
        (labels, certificate.expires.0.unsigned_abs() / 1_000_000)
    });
    metrics
        .gauge("holdfast_certificate_expiry_timestamp_seconds", "Unix time when the certificate expires.")
        .values(values);
}

/// Logs warnings about certificates that expire soon.
pub fn warn_before_expiry(
    certificates: impl Fn() -> Vec<Certificate> + Send + Sync + 'static,
    workers: &Workers,
) {
    workers
        .keep_running("certificate expiry", certificates, |certificates, _| Box::pin(warn(&*certificates)));
}

async fn warn(certificates: impl Fn() -> Vec<Certificate>) {
    let mut warned = LoggedWarnings::default();
    loop {
        for (stage, warning) in warned.news(&certificates(), wire::clock::wall()) {
            match stage {
                Stage::Days30 | Stage::Days7 => tracing::warn!("{warning}"),
                Stage::Day1 | Stage::Ended => tracing::error!("{warning}"),
            }
        }
        tokio::time::sleep(LOOK).await;
    }
}

/// The last stage at which each certificate was logged.
#[derive(Debug, Default)]
struct LoggedWarnings(BTreeMap<String, Stage>);

impl LoggedWarnings {
    /// The warnings that weren't logged yet. After a renewal, a certificate starts from the beginning.
    fn news(&mut self, certificates: &[Certificate], now: UnixMicros) -> Vec<(Stage, String)> {
        let mut news = Vec::new();
        for certificate in certificates {
            let (name, stage) = (certificate.to_string(), Stage::of(certificate.expires, now));
            let before = match stage {
                Some(stage) => self.0.insert(name, stage),
                None => self.0.remove(&name),
            };
            if stage > before {
                news.extend(stage.zip(certificate.warning(now)));
            }
        }
        news
    }
}

/// A duration in days, hours or minutes.
struct HumanDuration(Duration);

impl fmt::Display for HumanDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_secs() / 3600 {
            hours if hours >= 48 => write!(f, "{} days", hours / 24),
            hours if hours >= 2 => write!(f, "{hours} hours"),
            _ => write!(f, "{} minutes", self.0.as_secs() / 60),
        }
    }
}

#[cfg(test)]
mod tests {
    use wire::SiteId;

    use super::*;
    use crate::metrics::Metrics;

    const NOW: UnixMicros = UnixMicros(1_800_000_000_000_000);

    fn site(expires: UnixMicros) -> Certificate {
        Certificate { holder: Some(CertificateSubject::Site(SiteId::new("shop-1").unwrap())), expires }
    }

    #[test]
    fn each_threshold_warns_once_until_renewal() {
        let (mut warned, expires) = (LoggedWarnings::default(), NOW + 40 * DAY);
        let mut messages = Vec::new();
        for hour in 0..42 * 24 {
            let now = NOW + Duration::from_secs(3600) * hour;
            messages
                .extend(warned.news(&[site(expires)], now).into_iter().map(|(stage, _)| (hour / 24, stage)));
        }
        assert_eq!(
            messages,
            [(10, Stage::Days30), (33, Stage::Days7), (39, Stage::Day1), (40, Stage::Ended)]
        );
        assert_eq!(warned.news(&[site(expires + 800 * DAY)], expires), []);
        assert_eq!(warned.news(&[site(expires + 800 * DAY)], expires + 795 * DAY).len(), 1);
    }

    #[test]
    fn the_warning_names_subject_expiry_and_remedy() {
        assert_eq!(site(NOW + 31 * DAY).warning(NOW), None);
        let warning = site(NOW + 6 * DAY + DAY / 2).warning(NOW).unwrap();
        let parts =
            ["site shop-1 expires in 6 days (2027-01-21 UTC)", "`holdfast init DIR --site shop-1 --renew`"];
        assert!(parts.iter().all(|part| warning.contains(part)), "{warning}");
        let ended = site(NOW - 3 * DAY).warning(NOW).unwrap();
        assert!(ended.contains("expired 3 days ago"), "{ended}");
        let shown = [site(NOW), Certificate { holder: None, expires: NOW }];
        let metrics = Metrics::new(move |metrics| encode_metrics(&shown, metrics)).to_string();
        let name = "holdfast_certificate_expiry_timestamp_seconds";
        assert!(
            metrics.contains(&format!("\n{name}{{holder=\"site\",site=\"shop-1\"}} 1800000000\n")),
            "{metrics}"
        );
        assert!(metrics.contains(&format!("\n{name}{{holder=\"authority\"}} 1800000000\n")), "{metrics}");
    }
}
