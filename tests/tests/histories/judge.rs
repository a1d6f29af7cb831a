//! Exports, and compares the verifier's report with what has happened.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use archive::Archive;
use archive::fixtures::{ledger, site};
use archive::unfinished::NoUnfinishedSegments;
use media::proof::{FindingKind, FootageRole, Report, SignedFootage, Trust, Verdict, verify_export_with};
use playback::StreamFootage;
use playback::export::{Export, ExportError, RecorderChoice, Selection};
use wire::gateway::RecorderPublicKey;
use wire::signing::Authority;
use wire::{TimeRange, UnixMicros};

/// The skew of a clock, and the time for which a last frame is shown.
const NEAR: Duration = Duration::from_secs(2);

/// A case that an accepted export had.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sight {
    Recorder,
    Standby,
    Salvage,
    Recovered,
    RevokedSigner,
    Unconfirmed,
    SignedGap,
    RecordedTwice,
}

impl Sight {
    pub(super) const ALL: [Self; 8] = [
        Self::Recorder,
        Self::Standby,
        Self::Salvage,
        Self::Recovered,
        Self::RevokedSigner,
        Self::Unconfirmed,
        Self::SignedGap,
        Self::RecordedTwice,
    ];

    fn is_in(self, report: &Report) -> bool {
        let any = |is: fn(&SignedFootage) -> bool| report.footage.iter().any(is);
        match self {
            Self::Recorder => any(|part| part.role == FootageRole::Recorder),
            Self::Standby => any(|part| part.role == FootageRole::Standby),
            Self::Salvage => any(|part| part.role == FootageRole::Salvage),
            Self::Recovered => any(|part| part.recovered),
            Self::RevokedSigner => any(|part| part.signer.as_ref().is_some_and(|signer| signer.revoked)),
            Self::Unconfirmed => any(|part| part.received.is_none()),
            Self::SignedGap => report.gap_signers.iter().any(Option::is_some),
            Self::RecordedTwice => report.footage.windows(2).any(|pair| pair[1].from_us < pair[0].to_us),
        }
    }
}

pub(super) type Tally = BTreeMap<Sight, usize>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recorder {
    Site(RecorderPublicKey),
    Node(&'static str),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    pub(super) range: TimeRange,
    /// As for `--recorder`.
    pub(super) choice: Option<&'static str>,
}

impl Request {
    /// `None` if the archive has no such footage.
    pub(super) fn export(&self, archive: &Archive) -> anyhow::Result<Option<Vec<u8>>> {
        let (site, stream) = (site(), ledger(0).stream);
        let footage = StreamFootage::new(archive, &NoUnfinishedSegments, &site, &stream);
        let choice = self.choice.map(str::parse::<RecorderChoice>).transpose().map_err(anyhow::Error::msg)?;
        let selection = Selection::make(&footage, self.range, choice.as_ref());
        let plan = match selection.and_then(|selection| selection.plan(&footage, false)) {
            Err(ExportError::Nothing | ExportError::NoSuchRecorder(_)) => return Ok(None),
            plan => plan?,
        };
        let pieces = Export::begin(archive, &NoUnfinishedSegments, plan).collect::<Result<Vec<_>, _>>()?;
        Ok(Some(pieces.concat()))
    }
}

#[derive(Default)]
pub(super) struct Judge {
    /// When each machine has got frames.
    recorded: Vec<(Recorder, UnixMicros)>,
    keys: Vec<RecorderPublicKey>,
    pub(super) tally: Tally,
}

impl Judge {
    pub(super) fn note(&mut self, recorder: Recorder, at: UnixMicros) {
        self.recorded.push((recorder, at));
        if let Recorder::Site(key) = recorder
            && !self.keys.contains(&key)
        {
            self.keys.push(key);
        }
    }

    /// It is verified unless it lacks a receipt, names those who have recorded, and passes with the recorders' keys only if it is all theirs.
    pub(super) fn accept(&mut self, file: &[u8], authority: &Authority) -> anyhow::Result<Report> {
        let mut trust = Trust { authority: Some(authority.clone()), ..Trust::default() };
        let report = verify_export_with(file, &trust);
        let expected =
            if Sight::Unconfirmed.is_in(&report) { Verdict::Unconfirmed } else { Verdict::Verified };
        ensure!(report.verdict == expected && !report.footage.is_empty(), "{report:?}");
        for part in &report.footage {
            self.check_signer(part).with_context(|| format!("{part:?}"))?;
        }
        trust.recorder_keys.clone_from(&self.keys);
        let strict = verify_export_with(file, &trust);
        let is_by_site = report.footage.iter().all(|part| part.role == FootageRole::Recorder);
        let has_other_key = strict.findings.iter().any(|finding| finding.kind == FindingKind::OtherKey);
        let is_verified = strict.verdict == Verdict::Verified;
        ensure!(is_verified == is_by_site && has_other_key != is_by_site, "with the keys: {strict:?}");
        for sight in Sight::ALL.into_iter().filter(|sight| sight.is_in(&report)) {
            *self.tally.entry(sight).or_default() += 1;
        }
        Ok(report)
    }

    fn check_signer(&self, part: &SignedFootage) -> anyhow::Result<()> {
        let signer = part.signer.as_ref().context("it has no signer")?;
        let is_named = |recorder: &Recorder| match (part.role, recorder) {
            (FootageRole::Recorder, Recorder::Site(key)) => signer.key == Some(key.to_string()),
            (FootageRole::Standby, Recorder::Node(name)) => signer.name == *name,
            (FootageRole::Salvage, Recorder::Site(_)) => signer.key.is_none(),
            _ => false,
        };
        let period = UnixMicros(part.from_us) - NEAR..UnixMicros(part.to_us) + NEAR;
        let has_recorded =
            self.recorded.iter().any(|(recorder, at)| is_named(recorder) && period.contains(at));
        ensure!(has_recorded, "that machine didn't record then");
        Ok(())
    }
}
