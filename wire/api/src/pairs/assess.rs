//! Derives the state of a pair from what its machines say.

use std::collections::{BTreeMap, BTreeSet};

use catalog::settings::PartnerSettings;
use wire::proto::{ColocatedSiteReport, LeftOutCause, PartnerOffer, RecordingState};
use wire::text::excerpt;

use super::view::{Pair, PairState, PairedCamera, PairedCameraState as State};

/// Leaves room for the names of both sites, and for what to do.
const REFUSAL_CHARS_MAX: usize = 400;

pub struct PairFacts<'a> {
    pub site: &'a str,
    pub settings: &'a PartnerSettings,
    /// All cameras of the site, each with whether its own recorder records it now. Empty if they aren't known.
    pub at_site: BTreeMap<String, Option<bool>>,
    /// The site's latest.
    pub offer: Option<&'a PartnerOffer>,
    /// What the partner says about the site; `None` unless it is of the present.
    pub report: Option<&'a ColocatedSiteReport>,
}

impl PairFacts<'_> {
    pub fn assess(mut self) -> Pair {
        // A [[host]] section says nothing about the pair, and neither does an offer to an earlier partner.
        self.report = self.report.filter(|report| report.is_partner);
        let partner = self.settings.site.to_string();
        self.offer = self.offer.filter(|offer| offer.partner == partner);
        let cameras: Vec<_> = self.chosen().into_iter().map(|id| self.camera(id)).collect();
        let (state, description) = self.state(&cameras);
        let pair = Pair {
            site: self.site.to_owned(),
            partner,
            state,
            description,
            consent: self.offer.map(|offer| offer.has_logins),
            chosen: self.settings.cameras.clone(),
            stream: self.settings.stream,
            keep_days_max: self.settings.keep_days_max,
            keep_gb_max: self.settings.keep_gb_max,
            cameras: Vec::new(),
            troubles: Vec::new(),
        };
        let advise = |camera: PairedCamera| PairedCamera { advice: pair.advice(camera.state), ..camera };
        Pair { cameras: cameras.into_iter().map(advise).collect(), ..pair }
    }

    fn chosen(&self) -> BTreeSet<&String> {
        match (&self.settings.cameras, self.report) {
            (Some(chosen), _) if !chosen.is_empty() => chosen.iter().collect(),
            (_, Some(report)) if self.at_site.is_empty() => {
                let left_out = report.left_out.iter().map(|camera| &camera.id);
                report.cameras.iter().map(|camera| &camera.id).chain(left_out).collect()
            }
            _ => self.at_site.keys().collect(),
        }
    }

    fn camera(&self, id: &str) -> PairedCamera {
        let listed = self.report.and_then(|report| report.cameras.iter().find(|camera| camera.id == id));
        let recorder = listed.and_then(|camera| camera.recorder.as_ref());
        let left_out = self.report.and_then(|report| report.left_out.iter().find(|camera| camera.id == id));
        let is_recorded = recorder.is_some_and(|recorder| {
            matches!(recorder.state(), RecordingState::Recording | RecordingState::NotScheduled)
        });
        let (at_site, at_partner) =
            (self.at_site.get(id).copied().flatten(), self.report.map(|_| is_recorded));
        let state = match (left_out.map(|camera| camera.cause()), at_site, at_partner) {
            _ if !self.at_site.is_empty() && !self.at_site.contains_key(id) => State::NoSuchCamera,
            (Some(LeftOutCause::Unmatched), ..) => State::Unmatched,
            (Some(LeftOutCause::AddressNotAllowed), ..) => State::AddressNotAllowed,
            (Some(LeftOutCause::BeyondCapacity), ..) => State::BeyondCapacity,
            (Some(LeftOutCause::SingleSession), ..) => State::SingleSession,
            (_, Some(true), Some(true)) => State::Protected,
            (_, Some(false), Some(false)) => State::DisconnectedAtBoth,
            (_, _, Some(false)) => State::DisconnectedAtPartner,
            (_, Some(false), _) => State::DisconnectedAtSite,
            _ => State::Unknown,
        };
        let detail = recorder.filter(|_| !is_recorded).map(|recorder| excerpt(&recorder.detail));
        PairedCamera {
            id: excerpt(id),
            state,
            at_site,
            at_partner,
            detail: detail.unwrap_or_default(),
            advice: None,
        }
    }

    fn state(&self, cameras: &[PairedCamera]) -> (PairState, String) {
        let (site, partner) = (self.site, &self.settings.site);
        if let Some(offer) = self.offer.filter(|offer| offer.cameras.is_none() && !offer.refusal.is_empty()) {
            let why: String =
                offer.refusal.chars().filter(|one| !one.is_control()).take(REFUSAL_CHARS_MAX).collect();
            return (PairState::Refused, format!("{site} refuses {partner}: {why}"));
        }
        let count = |states: &[State]| cameras.iter().filter(|camera| states.contains(&camera.state)).count();
        let (all, faulty) = (cameras.len(), cameras.len() - count(&[State::Protected, State::Unknown]));
        if faulty > 0 {
            (PairState::Incomplete, format!("cameras that aren't recorded by both: {faulty} of {all}"))
        } else if self.report.is_none() {
            (PairState::Unknown, format!("whether {partner} records isn't known here"))
        } else if all == 0 {
            (PairState::Unknown, format!("no camera of {site} is known"))
        } else if count(&[State::Unknown]) > 0 {
            (
                PairState::Unknown,
                format!("{partner} records every chosen camera; whether {site} does isn't known here"),
            )
        } else {
            (PairState::Protected, "both record every chosen camera".to_owned())
        }
    }
}
