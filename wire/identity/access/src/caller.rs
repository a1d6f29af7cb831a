//! The identity and rights of a request's sender.

use std::sync::Arc;
use std::time::Duration;

use wire::{SiteId, TimeRange, UnixMicros};

use crate::accounts::Accounts;
use crate::approval::{Approval, ApprovalRequired};
use crate::grant::{Grant, Right, Role, Scope};
use crate::name::UserName;
use crate::principal::{LOCAL_NAME, Principal};
use crate::secret::SecretHash;
use crate::session::Session;
use crate::sight::{ALWAYS, Sight};

/// How far into the future a role that is limited to the last minutes may see. Footage that is dated further ahead had a wrong
/// clock, and may be of any age.
const CLOCK_AHEAD_MAX: Duration = Duration::from_secs(60);

/// The sender of a request, with their current rights.
#[derive(Clone, Debug)]
pub struct Caller {
    /// The name of the account or token, or `None` for whoever has the daemon's own token.
    name: Option<Arc<str>>,
    /// When the account or token was created, as in its [`Principal`].
    created: Option<UnixMicros>,
    grants: Arc<[Grant]>,
    must_enrol: bool,
    /// The sites at which the caller may post events without a role.
    posts_events: Option<Arc<Scope>>,
    /// If set, the caller's grants for all sites cover only this site.
    home: Option<SiteId>,
    /// The accounts in which the labels of sites and the approvals are looked up.
    accounts: Arc<Accounts>,
}

impl Caller {
    pub fn new(name: &str, grants: &[Grant], accounts: Arc<Accounts>) -> Self {
        Self {
            name: Some(name.into()),
            created: None,
            grants: grants.into(),
            must_enrol: false,
            posts_events: None,
            home: None,
            accounts,
        }
    }

    /// Sets when the caller's account or token was created, which tells it from others that had or will have its name.
    pub fn created_at(self, created: Option<UnixMicros>) -> Self {
        Self { created, ..self }
    }

    /// Takes all rights from somebody who lacks a second factor that is required.
    pub fn only_for_enrolment(self) -> Self {
        Self { grants: Arc::default(), must_enrol: true, ..self }
    }

    /// Returns whether the caller has to set up a second factor before doing anything else.
    pub fn must_enrol(&self) -> bool {
        self.must_enrol
    }

    pub fn principal(&self) -> Principal {
        Principal { name: self.name().to_owned(), created: self.created }
    }

    /// Lets the caller post events at the sites of `scope` without a role.
    pub fn posting_events(self, scope: Option<Scope>) -> Self {
        Self { posts_events: scope.map(Arc::new), ..self }
    }

    /// Makes the caller's grants for all sites cover only `site` and the machine itself. A machine that also has footage of other
    /// sites needs this.
    pub fn confined_to(self, site: SiteId) -> Self {
        Self { home: Some(site), ..self }
    }

    /// A caller with the daemon's own token. It has all rights, since anyone who can read the token could also change the
    /// daemon's files.
    pub fn local() -> Self {
        Self {
            name: None,
            created: None,
            grants: [Grant::administrator()].into(),
            must_enrol: false,
            posts_events: None,
            home: None,
            accounts: Arc::default(),
        }
    }

    /// Returns whether the caller has the daemon's own token.
    pub fn is_local(&self) -> bool {
        self.name.is_none()
    }

    /// Returns the caller's name for the audit log. With the daemon's own token, that is `root`.
    pub fn name(&self) -> &str {
        self.name.as_deref().unwrap_or(LOCAL_NAME)
    }

    /// Returns the name under which to record an action that the request claims to be done by `claimed`.
    ///
    /// The daemon's own token has no name, so the command line sends the name of its login, which is shown as a claim beside
    /// `root`. The claims of other callers are ignored.
    pub fn acting_as(&self, claimed: &str) -> String {
        match &self.name {
            None if !claimed.is_empty() && claimed != self.name() => format!("{} ({claimed})", self.name()),
            _ => self.name().to_owned(),
        }
    }

    pub fn grants(&self) -> &[Grant] {
        &self.grants
    }

    /// Returns the sites at which the caller may post events without a role.
    pub fn posts_events(&self) -> Option<&Scope> {
        self.posts_events.as_deref()
    }

    fn scopes_of(&self, right: Right) -> impl Iterator<Item = &Scope> {
        let by_role = self.grants.iter().filter(move |grant| grant.includes(right)).map(|grant| &grant.scope);
        by_role.chain(self.posts_events().filter(|_| right == Right::PostEvents))
    }

    /// Returns whether the scope covers this site, given the limit of [`Self::confined_to`].
    fn reaches(&self, scope: &Scope, site: &SiteId) -> bool {
        let is_other_site = self.home.as_ref().is_some_and(|home| home != site);
        !(is_other_site && *scope == Scope::All) && scope.covers(site, self.accounts.labels(site))
    }

    /// Returns whether the caller has this right at the site, whatever cameras or times it is limited to.
    pub fn may(&self, right: Right, site: &SiteId) -> bool {
        self.scopes_of(right).any(|scope| self.reaches(scope, site))
    }

    fn grants_at(&self, right: Right, site: &SiteId, camera: &str) -> impl Iterator<Item = &Grant> {
        self.grants.iter().filter(move |grant| {
            grant.includes(right) && self.reaches(&grant.scope, site) && grant.limits.has_camera(camera)
        })
    }

    /// Returns whether the caller has this right for the camera, whatever times it is limited to.
    pub fn may_at_camera(&self, right: Right, site: &SiteId, camera: &str) -> bool {
        self.grants_at(right, site, camera).next().is_some()
            || (right == Right::PostEvents
                && self.posts_events().is_some_and(|scope| self.reaches(scope, site)))
    }

    /// Returns the times of a camera that the caller may view or export at `now`. `None` means nothing, not even live pictures.
    ///
    /// An approval adds a period, but no camera and no right that the caller's roles lack.
    pub fn sight(&self, right: Right, site: &SiteId, camera: &str, now: UnixMicros) -> Option<Sight> {
        let mut grants =
            self.grants_at(right, site, camera).filter(|grant| grant.role != Role::Auditor).peekable();
        grants.peek()?;
        let without_approval = grants
            .map(|grant| grant.unapproved(self.approval_required()))
            .filter(|grant| grant.includes(right));
        let by_role = without_approval.filter_map(|grant| match grant.limits.last_minutes {
            None => Some(ALWAYS),
            Some(0) => None,
            Some(minutes) => {
                Some(TimeRange::new(now - Duration::from_mins(minutes.into()), now + CLOCK_AHEAD_MAX))
            }
        });
        let approved =
            self.accounts.approvals(now).filter_map(|(_, Approval { user, request, approved_by, .. })| {
                let applies =
                    user.as_str() == self.name() && request.site == *site && request.cameras.contains(camera);
                (applies && approved_by.is_some() && (request.export || right != Right::Export))
                    .then_some(TimeRange::new(request.from_us, request.to_us))
            });
        Some(Sight::of(by_role.chain(approved).collect()))
    }

    /// Returns what the caller gets only with an approval. That is `Nothing` for whoever has the daemon's own token.
    pub fn approval_required(&self) -> ApprovalRequired {
        self.accounts.approval_required()
    }

    /// Returns whether any node of the hub has a rule for approvals.
    pub fn has_approvers(&self) -> bool {
        !self.accounts.approval_rules().is_empty()
    }

    /// Returns whether the caller can approve requests about this site.
    pub fn approves_at(&self, site: &SiteId) -> bool {
        let user = self.name.as_deref().and_then(|name| UserName::new(name).ok());
        user.is_some_and(|user| self.accounts.check_approver(&user, Some(site)).is_ok())
    }

    /// Returns whether the caller may know what other people have asked to see of this site.
    pub fn oversees_requests(&self, site: &SiteId) -> bool {
        self.approves_at(site) || self.may(Right::Audit, site)
    }

    /// Returns whether some footage may be hidden from the caller. If not, the caller may view all times of all cameras at each of
    /// their sites.
    pub fn is_limited(&self) -> bool {
        self.approval_required() == ApprovalRequired::Recordings || self.grants.iter().any(Grant::is_limited)
    }

    /// Whether all that the caller's roles allow is to watch live pictures.
    pub fn is_live_only(&self) -> bool {
        let only_watches = |grant: &Grant| {
            grant.role == Role::Viewer && !grant.export && grant.limits.last_minutes == Some(0)
        };
        !self.grants.is_empty() && self.grants.iter().all(only_watches)
    }

    /// Whether the caller has this right at all sites and for the hub itself.
    pub fn has_right_globally(&self, right: Right) -> bool {
        self.scopes_of(right).any(|scope| *scope == Scope::All)
    }

    /// Whether the caller has this right at one site or more.
    pub fn has_right_at_any_site(&self, right: Right) -> bool {
        self.scopes_of(right).next().is_some()
    }
}

impl Accounts {
    /// Authenticates a session.
    pub fn caller_of_session(self: &Arc<Self>, session: &Session) -> Option<Caller> {
        let user = self.users().get(&session.user)?;
        Some(self.caller(session.user.as_str(), &user.grants))
    }

    /// Authenticates an API token.
    pub fn caller_of_token(self: &Arc<Self>, secret: &str, now: UnixMicros) -> Option<Caller> {
        let hash = SecretHash::of(secret);
        let (name, token) =
            self.tokens().iter().find(|(_, token)| token.hash == hash && now < token.expires)?;
        let caller = self.caller(&Principal::name_of_token(name), &token.grants);
        Some(caller.posting_events(token.posts_events.clone()))
    }

    fn caller(self: &Arc<Self>, name: &str, grants: &[Grant]) -> Caller {
        Caller::new(name, grants, self.clone()).created_at(self.principal(name).created)
    }
}
