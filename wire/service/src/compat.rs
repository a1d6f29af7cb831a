//! Which release an installation behaves like, where releases contradict each other, and the signals and metrics of
//! release 2be55a4.

use std::path::Path;

use serde::{Deserialize, Serialize};
use tokio::signal::unix::SignalKind;
use wire::shares::SharedLimit;

use crate::config::check::{EnumSetting, Validator};
use crate::config::values::Text;
use crate::state_file::{StateFile, VersionedState};

/// The header in which every answer of the API names the daemon's [`Release`].
pub const RELEASE_HEADER: &str = "holdfast-behaves-like";
const KEY: &str = "compatibility.release";
/// In the folder of the archive or vault.
const FILE: &str = "behaves-like";

/// The behaviour that `compatibility.release` selects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Release {
    /// This is 0.1.0.
    First,
    /// This is 0.3.0, which contradicts 0.2.0 nowhere.
    Third,
    /// This is 0.4.0 and all later releases.
    #[default]
    Present,
}

impl EnumSetting for Release {
    /// The commits come first, because a behaviour's first name is the one that is stored and answered.
    const NAMES: &'static [(&'static str, Self)] = &[
        ("2be55a4", Self::First),
        ("4acab18f", Self::Third),
        // This is the commit of 0.2.0, but 0.4.0 has stored, answered and documented it for itself.
        ("1928378e", Self::Present),
        ("0.1.0", Self::First),
        ("0.2.0", Self::Third),
        ("0.3.0", Self::Third),
        ("0.4.0", Self::Present),
        ("0.5.0", Self::Present),
        ("0.6.0", Self::Present),
    ];
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [compatibility]", default)]
pub struct CompatibilitySection {
    release: Option<Text>,
}

#[derive(Serialize, Deserialize)]
struct Remembered {
    release: String,
}

impl VersionedState for Remembered {}

impl CompatibilitySection {
    /// The key decides; without it, what the daemon with the data in `dir` behaved like last. At its first start, keys
    /// that only 2be55a4 had give that release away.
    pub fn check(self, dir: &Path, has_old_keys: bool, check: &mut Validator) -> Release {
        if self.release.is_some() {
            return check.choice(KEY, self.release);
        }
        let by_keys = if has_old_keys { Release::First } else { Release::Present };
        let release = Release::remembered(dir).unwrap_or(by_keys);
        let (kept, why) = match release {
            Release::First => {
                ("0.1.0", "release 0.1.0 has set up this installation, so it behaves like that release")
            }
            Release::Third => {
                ("0.3.0", "this installation last behaved like release 0.3.0, so it still does")
            }
            Release::Present => return release,
        };
        let present = env!("CARGO_PKG_VERSION");
        let advice =
            format!("set it to \"{kept}\" to keep that, or to \"{present}\" once your scripts are ready");
        check.warn(KEY, format!("is not set, and {why}; {advice}"));
        release
    }
}

impl Release {
    fn remembered(dir: &Path) -> Option<Self> {
        let remembered = StateFile::<Remembered>::new(dir.join(FILE)).load().ok()??;
        Some(Self::from_name(&remembered.release))
    }

    /// From now on, adding or removing old keys changes nothing but what these keys set. A disk that takes no file must not
    /// stop the daemon, so a failure is only logged.
    pub fn remember(self, dir: &Path) {
        if Self::remembered(dir) == Some(self) {
            return;
        }
        let remembered = Remembered { release: self.name().to_owned() };
        if let Err(error) = StateFile::new(dir.join(FILE)).save(&remembered) {
            tracing::warn!(%error, "can't store which release this installation behaves like; set {KEY}");
        }
    }

    /// Whether cases and limits are as release 0.3.0 had them.
    pub fn is_before_0_4(self) -> bool {
        self != Self::Present
    }

    /// A limit on what is kept, such as exports. Up to 0.3.0, one caller could take all of it.
    pub fn limit(self, limit: SharedLimit) -> SharedLimit {
        if self.is_before_0_4() { limit.undivided() } else { limit }
    }

    /// What makes an agent reload its configuration.
    pub fn reload_signals(self) -> Vec<SignalKind> {
        match self {
            Self::First => vec![SignalKind::user_defined1()],
            Self::Third | Self::Present => vec![SignalKind::user_defined1(), SignalKind::hangup()],
        }
    }

    /// What makes an agent end and announce its return.
    pub fn restart_signals(self) -> Vec<SignalKind> {
        match self {
            Self::First => vec![SignalKind::user_defined2(), SignalKind::hangup()],
            Self::Third | Self::Present => vec![SignalKind::user_defined2()],
        }
    }
}

/// Whether release 2be55a4 served this counter as a gauge, without `_total`.
pub(crate) fn was_gauge(counter: &str) -> bool {
    const GAUGES: [&str; 21] = [
        "beats_dropped",
        "camera_connects",
        "camera_holes",
        "frames",
        "freed_bytes",
        "freed_segments",
        "lost_segments",
        "recorded_bytes",
        "restored_bytes",
        "restored_segments",
        "scrub_bad",
        "scrub_failing",
        "scrub_given_up",
        "scrub_missing",
        "scrub_read_bytes",
        "scrub_read_segments",
        "scrub_repaired",
        "sent_backlog_bytes",
        "sent_live_bytes",
        "site_received_bytes",
        "write_errors",
    ];
    counter.split_once('_').is_some_and(|(_, name)| GAUGES.contains(&name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::loader;
    use crate::metrics::Metrics;

    /// The release, and whether there was a warning.
    fn release(dir: &Path, section: &str, has_old_keys: bool) -> (Release, bool) {
        let file = dir.join("section.toml");
        std::fs::write(&file, section).unwrap();
        let (mut check, section) =
            loader::load::<CompatibilitySection>(&file, std::iter::empty()).into_validator();
        let release = section.unwrap().check(dir, has_old_keys, &mut check);
        let (release, warnings) = check.finish(Some(release)).unwrap();
        (release, !warnings.is_empty())
    }

    #[test]
    fn after_the_first_start_only_the_key_changes_the_release() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        assert_eq!(release(dir, "", false), (Release::Present, false));
        assert_eq!(release(dir, "", true), (Release::First, true));
        Release::First.remember(dir);
        assert_eq!(release(dir, "", false), (Release::First, true));
        assert_eq!(release(dir, "release = \"2be55a4\"", false), (Release::First, false));
        assert_eq!(release(dir, "release = \"1928378e\"", true), (Release::Present, false));
        Release::Present.remember(dir);
        assert_eq!(release(dir, "", true), (Release::Present, false));
        assert_eq!(release(dir, "release = \"4acab18f\"", true), (Release::Third, false));
        Release::Third.remember(dir);
        assert_eq!(release(dir, "", false), (Release::Third, true));
    }

    #[test]
    fn a_version_selects_its_behaviour_which_keeps_its_stored_name() {
        let dir = tempfile::tempdir().unwrap();
        for (version, stored) in [
            ("0.1.0", "2be55a4"),
            ("0.2.0", "4acab18f"),
            ("0.3.0", "4acab18f"),
            ("0.4.0", "1928378e"),
            (env!("CARGO_PKG_VERSION"), "1928378e"),
        ] {
            let (selected, _) = release(dir.path(), &format!("release = \"{version}\""), false);
            assert_eq!(selected.name(), stored, "{version}");
        }
    }

    #[test]
    fn counters_that_were_gauges_are_served_under_both_names() {
        let metrics = Metrics::new(|metrics| {
            metrics.counter("holdfast_frames", "Frames.").values([([("stream", "a/main")], 7_u64)]);
            metrics.counter("holdfast_later", "Later.").value(1_u64);
        });
        let text = metrics.to_string();
        let series: Vec<_> = text.lines().filter(|line| !line.starts_with('#')).collect();
        let names: Vec<_> = series.iter().filter_map(|line| line.split(['{', ' ']).next()).collect();
        assert_eq!(names, ["holdfast_frames_total", "holdfast_frames", "holdfast_later_total"], "{text}");
        assert_eq!(series[1], "holdfast_frames{stream=\"a/main\"} 7");
    }
}
