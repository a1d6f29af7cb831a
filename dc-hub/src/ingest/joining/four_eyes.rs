//! Which machines only root may invite while footage needs a second person.
//!
//! Root on a machine needs no approval. A hub node, even a witness, has the key that signs sessions and speaks for any caller.
//! A machine that takes the name of a site can fetch what was recorded under that name. The machine of a new site gets only
//! what it records itself, and a gateway gets no footage, so any administrator invites those.

use access::{ApprovalRequired, Caller};
use decide::control::join::{Invitation, JoinToken};
use serve::ApiError;

use super::join_service::JoinService;

impl JoinService {
    pub(super) fn check_inviter(&self, caller: &Caller, invitation: &Invitation) -> Result<(), ApiError> {
        self.reserved_deed(invitation).map_or(Ok(()), |deed| serve::only_root_under_four_eyes(caller, &deed))
    }

    /// A token lasts up to 30 days, so it may be older than the rule, or than the site's footage.
    pub(super) fn check_inviter_again(&self, token: &JoinToken) -> Result<(), String> {
        match self.reserved_deed(&token.invitation).filter(|_| token.by != Caller::local().name()) {
            None => Ok(()),
            Some(deed) => Err(format!(
                "{} has created this token, but only root on a hub node may {deed} while [approvals] requires a second \
                 person: create another token there",
                token.by
            )),
        }
    }

    /// What the invitation does, if that is for root alone at present.
    fn reserved_deed(&self, invitation: &Invitation) -> Option<String> {
        let state = self.log().state();
        match invitation {
            _ if state.accounts().approval_required() == ApprovalRequired::Nothing => None,
            Invitation::Node(_) => Some("invite a hub node".to_owned()),
            Invitation::Site(invited) => {
                let site = &invited.site;
                let has_past = state.site(site).is_some() || (self.has_footage)(site);
                has_past.then(|| format!("give {site} another machine"))
            }
            Invitation::Gateway(_) => None,
        }
    }
}
