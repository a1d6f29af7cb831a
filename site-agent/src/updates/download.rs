//! Answers the hub's orders. Every answer follows from the files, so a restart loses nothing.

use std::fmt::Display;
use std::io;
use std::time::{Duration, Instant};

use api::status::human;
use update::{Off, Outcome, PACKAGE_BYTES_MAX, Places, Ready, Refusal, Request, Signature, State};
use wire::proto::{OfferedPackage, UpdateOffer, UpdateOrder, UpdateReport, UpdateStage as Stage};
use wire::update_stream::PIECE_BYTES_MAX;

use super::spool::Spool;

/// In case the installer has missed the request.
const HAND_OVER_AGAIN: Duration = Duration::from_secs(30);
pub(super) const INSTALLER_START_MAX: Duration = Duration::from_secs(120);
/// A site that was offline when its update ended is never told so.
pub(super) const UNASKED_MAX: Duration = Duration::from_secs(24 * 3600);
/// In bytes per second. A lower limit counts as none at all.
const RATE_MIN: f64 = 1000.0;

#[derive(Clone, Copy, Debug)]
pub(super) struct Conditions {
    /// Further lines are often metered, and the standby doesn't reach the cameras over them.
    pub(super) is_on_first_line: bool,
    /// In bytes per second.
    pub(super) rate: Option<f64>,
    /// What must stay free on the spool's disk.
    pub(super) reserve_bytes: u64,
}

pub(super) struct Download {
    spool: Spool,
    /// The signature with which the complete download was found to be intact.
    checked: Option<String>,
    /// The request for which a damaged download was thrown away.
    repeated: Option<u64>,
    unanswered: Option<Unanswered>,
    /// When the hub last gave an order, or the agent started.
    asked: Instant,
    /// The request whose end was logged.
    ended: Option<u64>,
}

/// A request that the installer hasn't taken up.
struct Unanswered {
    since: Instant,
    handed_over: Instant,
}

/// The offered package that this site would install.
struct Admitted<'a> {
    package: &'a OfferedPackage,
    signature: Signature,
    sha256: String,
    ready: Ready,
}

fn report(stage: Stage, detail: impl Display) -> UpdateReport {
    UpdateReport { stage: stage.into(), detail: detail.to_string(), ..UpdateReport::default() }
}

/// A site in a container has neither installer nor key, and a key wouldn't help it.
pub(super) fn ready(places: &Places) -> Result<Ready, Off> {
    places.status().ok_or(Off::NoInstaller).and_then(|_| places.ready())
}

impl Download {
    pub(super) fn new(places: Places) -> Self {
        Self {
            spool: Spool { places },
            checked: None,
            repeated: None,
            unanswered: None,
            asked: wire::clock::now(),
            ended: None,
        }
    }

    pub(super) fn answer(
        &mut self,
        offer: &UpdateOffer,
        order: &UpdateOrder,
        conditions: Conditions,
        now: Instant,
    ) -> UpdateReport {
        let answer = self.try_answer(offer, order, conditions, now).unwrap_or_else(|error| {
            report(
                Stage::Refused,
                format!("it can't write to {}: {error}", self.spool.places.spool.display()),
            )
        });
        self.asked = now;
        if answer.stage() >= Stage::Updated && self.ended.replace(offer.request) != Some(offer.request) {
            tracing::info!(outcome = ?answer.stage(), why = answer.detail, "an update from the hub has ended");
        }
        if answer.stage() >= Stage::Updated {
            self.discard();
        }
        answer
    }

    pub(super) fn discard_if_abandoned(&mut self, now: Instant) {
        if now.saturating_duration_since(self.asked) >= UNASKED_MAX {
            self.asked = now;
            self.discard();
        }
    }

    /// Leaves alone what the installer is working on.
    pub(super) fn discard(&mut self) {
        if self.spool.handed_over().is_none_or(|outcome| outcome.state.is_final()) {
            self.checked = None;
            if let Err(error) = self.spool.clear() {
                tracing::warn!(%error, "can't delete the package of an update");
            }
        }
    }

    fn try_answer(
        &mut self,
        offer: &UpdateOffer,
        order: &UpdateOrder,
        conditions: Conditions,
        now: Instant,
    ) -> io::Result<UpdateReport> {
        let (request, handed_over) = (Request { id: offer.request }, self.spool.handed_over());
        let outcome = self.spool.places.outcome(&request);
        match handed_over.map(|outcome| outcome.state) {
            Some(State::Waiting) if self.is_overdue(now, outcome.is_some().then_some(&request))? => {
                self.spool.clear()?;
                if outcome.is_some() {
                    return Ok(report(Stage::Refused, "its installer doesn't start; see the site's journal"));
                }
            }
            Some(State::Waiting) => {}
            Some(state) if state.is_final() => self.spool.clear()?,
            _ => self.unanswered = None,
        }
        if let Some(outcome) = outcome {
            return Ok(of_installer(&outcome));
        }
        let last = self.spool.places.status().and_then(|status| Some(status.last?.outcome));
        if last.into_iter().chain(self.spool.handed_over()).any(|outcome| !outcome.state.is_final()) {
            return Ok(report(Stage::Waiting, "its installer is busy with an earlier update"));
        }
        let admitted = match admit(&self.spool.places, offer) {
            Ok(admitted) => admitted,
            Err(answer) => return Ok(answer),
        };
        if !conditions.is_on_first_line {
            return Ok(report(Stage::Waiting, "it is connected over a second line"));
        }
        if let Some(unfinished) = self.receive(&admitted, &request, order, conditions)? {
            return Ok(unfinished);
        }
        if !order.install {
            return Ok(report(Stage::Ready, ""));
        }
        self.spool.hand_over(&admitted.sha256, &request, &admitted.package.signature)?;
        (self.checked, self.unanswered) = (None, Some(Unanswered { since: now, handed_over: now }));
        tracing::info!(package = %admitted.signature.claim(), "handed a package from the hub to the installer");
        Ok(of_installer(&State::Waiting.into()))
    }

    /// Meanwhile it reminds the installer of the request, if the hub still asks for that one.
    fn is_overdue(&mut self, now: Instant, request: Option<&Request>) -> io::Result<bool> {
        let unanswered = self.unanswered.get_or_insert(Unanswered { since: now, handed_over: now });
        if now.saturating_duration_since(unanswered.since) >= INSTALLER_START_MAX {
            return Ok(true);
        }
        if let Some(request) = request
            && now.saturating_duration_since(unanswered.handed_over) >= HAND_OVER_AGAIN
        {
            unanswered.handed_over = now;
            let places = &self.spool.places;
            places.hand_over(request, &std::fs::read(places.spool.join(Places::SIGNATURE))?)?;
        }
        Ok(false)
    }

    /// `None` once the package is complete and intact.
    fn receive(
        &mut self,
        Admitted { package, signature, sha256, ready }: &Admitted<'_>,
        request: &Request,
        order: &UpdateOrder,
        conditions: Conditions,
    ) -> io::Result<Option<UpdateReport>> {
        let mut received = self.spool.received(sha256);
        if received == 0 {
            self.checked = None;
            self.spool.begin()?;
        }
        if received < package.bytes {
            let needed = package.bytes - received + conditions.reserve_bytes;
            if self.spool.free_bytes()? < needed {
                let (needed, folder) = (human::bytes(needed), self.spool.places.spool.display());
                return Ok(Some(report(Stage::Refused, format!("it needs {needed} free in {folder}"))));
            }
            if order.offset == received && order.data.len() as u64 <= package.bytes - received {
                self.spool.append(sha256, &order.data)?;
                received += order.data.len() as u64;
            }
        }
        if received >= package.bytes && self.checked.as_ref() != Some(&package.signature) {
            if let Err(refusal) = ready.keys.verify(signature, self.spool.open(sha256)?) {
                // The first time, a power cut may have spoiled it.
                if self.repeated.replace(request.id) == Some(request.id) {
                    return Ok(Some(report(Stage::Refused, refusal)));
                }
                self.spool.clear()?;
                received = 0;
            } else {
                self.checked = Some(package.signature.clone());
            }
        }
        Ok(match conditions.rate.unwrap_or(f64::INFINITY) {
            _ if received >= package.bytes => None,
            rate if rate < RATE_MIN => {
                Some(report(Stage::Waiting, "its limit for backlog allows nothing now"))
            }
            // About a second's worth.
            rate => Some(UpdateReport {
                architecture: signature.claim().architecture.clone(),
                received,
                wanted: rate.min(PIECE_BYTES_MAX.into()) as u32,
                ..report(Stage::Downloading, "")
            }),
        })
    }
}

fn of_installer(outcome: &Outcome) -> UpdateReport {
    match outcome.state {
        State::Waiting | State::Installing | State::OnTrial => report(Stage::Installing, outcome),
        State::GoingBack => report(Stage::GoingBack, outcome),
        State::Installed => report(Stage::Updated, ""),
        State::Refused => report(Stage::Refused, &outcome.reason),
        State::RolledBack => report(Stage::WentBack, outcome),
    }
}

/// All that can be known without the package. The error is the final answer.
fn admit<'a>(places: &Places, offer: &'a UpdateOffer) -> Result<Admitted<'a>, UpdateReport> {
    let refused = |refusal: Refusal| report(Stage::Refused, refusal);
    let installed = places.status().ok_or_else(|| report(Stage::NotPackaged, Off::NoInstaller))?.installed;
    let mut signatures = Vec::new();
    for package in &offer.packages {
        signatures.push((package, Signature::parse(package.signature.as_bytes()).map_err(refused)?));
    }
    if signatures.iter().any(|(_, signature)| signature.claim().version == installed.version) {
        return Err(report(Stage::Updated, "it had this version already"));
    }
    let ready = ready(places).map_err(|off| report(Stage::NoKey, off))?;
    let (package, signature) = (signatures.into_iter())
        .find(|(_, signature)| signature.claim().architecture == installed.architecture)
        .ok_or_else(|| report(Stage::NoPackage, format!("it needs one for {}", installed.architecture)))?;
    ready.admit(&signature).map_err(refused)?;
    if !(1..=PACKAGE_BYTES_MAX).contains(&package.bytes) {
        return Err(refused(Refusal::TooLarge));
    }
    Ok(Admitted { package, sha256: signature.sha256().map_err(refused)?, signature, ready })
}
