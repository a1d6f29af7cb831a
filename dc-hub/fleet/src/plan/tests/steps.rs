//! The way of a site from its description to a standby.

use std::collections::{BTreeMap, BTreeSet};

use api::status::{HubStatus, Rollout, SetUpStep};
use catalog::{Catalog, Rejection};
use decide::control::ControlCommand;
use decide::control::join::{Invitation, JoinCommand, JoinToken, SiteInvitation};
use serde_json::json;
use wire::UnixMicros;

use super::super::steps::{Sight, rollout};
use super::{Hub, camera, id, two_shops, with_cameras};

const EXPIRY: UnixMicros = UnixMicros(1_000);

impl Hub {
    fn rollout(&self, forbidden: &[&str], now: UnixMicros) -> Rollout {
        let forbidden: BTreeSet<_> = forbidden.iter().map(|site| id(site)).collect();
        rollout(&self.state, &Sight { links: &BTreeMap::new(), has_majority: true, forbidden, now })
    }

    fn step(&self, site: &str) -> Option<SetUpStep> {
        self.rollout(&[], UnixMicros(2)).next_steps.get(site).map(|next| next.step)
    }
}

fn token(site: &str) -> JoinToken {
    let invitation =
        SiteInvitation { site: id(site), replace: false, restore: false, https_names: Vec::new() };
    JoinToken {
        hash: access::SecretHash::of(site),
        invitation: Invitation::Site(invitation),
        expires: EXPIRY,
        by: "ada".into(),
        used: None,
        cancelled: false,
    }
}

#[test]
fn a_site_takes_one_step_after_the_other() {
    let mut hub = Hub::default();
    hub.apply(&two_shops(30.0));
    assert_eq!(hub.step("a"), Some(SetUpStep::Invite));

    hub.command(&ControlCommand::Join(JoinCommand::CreateToken(Box::new(token("a"))))).unwrap();
    assert_eq!([hub.step("a"), hub.step("b")], [Some(SetUpStep::Join), Some(SetUpStep::Invite)]);
    let late = hub.rollout(&[], EXPIRY).next_steps.remove("a").unwrap();
    assert_eq!((late.step, late.waiting_cameras), (SetUpStep::Invite, 1));
    assert!(late.detail.contains("expired"), "{late:?}");

    hub.command(&ControlCommand::Join(JoinCommand::UseToken(token("a").hash))).unwrap();
    assert_eq!(hub.step("a"), Some(SetUpStep::Connect));
    assert_eq!(hub.rollout(&[], EXPIRY).joined, 0);

    hub.join("a");
    let waiting = hub.rollout(&[], EXPIRY);
    assert_eq!((waiting.joined, waiting.total), (1, 2));
    assert_eq!(waiting.next_steps["a"].step, SetUpStep::WaitForCameras);
    assert_eq!(waiting.next_steps["a"].detail, "it is not connected");

    hub.deliver("a", &Ok(()));
    assert_eq!(hub.step("a"), None);
    assert_eq!(hub.rollout(&["a"], EXPIRY).next_steps["a"].step, SetUpStep::AllowNetwork);

    hub.apply(&with_cameras(&[camera(6, "hunter2")]));
    hub.deliver("a", &Err(Rejection::TooManyCameras(1)));
    assert_eq!(hub.step("a"), Some(SetUpStep::CorrectCameras));

    hub.join("b");
    hub.report("b", Catalog::default());
    assert_eq!(hub.step("b"), Some(SetUpStep::AddCameras));
}

#[test]
fn a_status_counts_only_what_its_reader_may_see_and_all_that_it_leaves_out() {
    let mut hub = Hub::default();
    let sites: Vec<_> = (10..40).map(|number| json!({ "id": format!("shop-{number}") })).collect();
    hub.apply(&json!({ "fleet": { "sites": sites } }));
    hub.join("shop-10");
    hub.join("shop-30");
    let mut status = HubStatus { rollout: hub.rollout(&[], EXPIRY), ..HubStatus::default() };
    assert_eq!((status.rollout.joined, status.rollout.total), (2, 30));

    status.restrict(&|site| site < "shop-25");
    status.shorten();
    let Rollout { joined, total, next_steps, omitted, .. } = status.rollout;
    assert_eq!((joined, total, next_steps.len()), (1, 15, 10));
    assert_eq!(omitted, [(SetUpStep::Invite, 4)].into());
}
