//! The identity and rights of a request's sender.

use std::sync::Arc;
use std::time::Duration;

use wire::{SiteId, UnixMicros};

use crate::accounts::Accounts;
use crate::approval::{Approval, ApprovalRequired};
use crate::grant::{Grant, Right, Role, Scope};
use crate::name::UserName;
use crate::principal::{LOCAL_NAME, Principal};
use crate::secret::SecretHash;
use crate::session::Session;
use crate::sight::{ALWAYS, Sight};

/// Footage that is dated further ahead had a wrong clock, and may be of any age.
const CLOCK_AHEAD_MAX: Duration = Duration::from_secs(60);

/// The sender of a request, with their current rights.
#[derive(Clone, Debug)]
pub struct Caller {
    /// `None` for whoever has the daemon's own token.
    name: Option<Arc<str>>,
    /// As in its [`Principal`].
    created: Option<UnixMicros>,
    grants: Arc<[Grant]>,
    must_enrol: bool,
    /// Where it may post events without a role.
    posts_events: Option<Arc<Scope>>,
    /// The only site that its grants for all sites cover.
    home: Option<SiteId>,
    /// For labels of sites, and for approvals.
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

    pub fn created_at(self, created: Option<UnixMicros>) -> Self {
        Self { created, ..self }
    }

    /// Takes all rights from somebody who lacks a second factor that is required.
    pub fn only_for_enrolment(self) -> Self {
        Self { grants: Arc::default(), must_enrol: true, ..self }
    }

    pub fn must_enrol(&self) -> bool {
        self.must_enrol
    }

    pub fn principal(&self) -> Principal {
        Principal { name: self.name().to_owned(), created: self.created }
    }

    pub fn posting_events(self, scope: Option<Scope>) -> Self {
        Self { posts_events: scope.map(Arc::new), ..self }
    }

    /// For a machine that also has footage of other sites: grants for all sites cover only `site` and the machine itself.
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

    /// Whether it has the daemon's own token.
    pub fn is_local(&self) -> bool {
        self.name.is_none()
    }

    /// For the audit log.
    pub fn name(&self) -> &str {
        self.name.as_deref().unwrap_or(LOCAL_NAME)
    }

    /// The name under which something is done that a request claims to be done by `claimed`. The daemon's own token has
    /// no name, so the command line sends that of its login, which is shown as a claim beside `root`.
    pub fn acting_as(&self, claimed: &str) -> String {
        match &self.name {
            None if !claimed.is_empty() && claimed != self.name() => format!("{} ({claimed})", self.name()),
            _ => self.name().to_owned(),
        }
    }

    pub fn grants(&self) -> &[Grant] {
        &self.grants
    }

    /// Where it may post events without a role.
    pub fn posts_events(&self) -> Option<&Scope> {
        self.posts_events.as_deref()
    }

    fn scopes_of(&self, right: Right) -> impl Iterator<Item = &Scope> {
        let by_role = self.grants.iter().filter(move |grant| grant.includes(right)).map(|grant| &grant.scope);
        by_role.chain(self.posts_events().filter(|_| right == Right::PostEvents))
    }
    fn reaches(&self, scope: &Scope, site: &SiteId) -> bool {
        let is_away = self.home.as_ref().is_some_and(|home| home != site);
        !(is_away && *scope == Scope::All) && scope.covers(site, self.accounts.labels(site))
    }

    pub fn may(&self, right: Right, site: &SiteId) -> bool {
        self.scopes_of(right).any(|scope| self.reaches(scope, site))
    }

    fn grants_at(&self, right: Right, site: &SiteId, camera: &str) -> impl Iterator<Item = &Grant> {
        self.grants.iter().filter(move |grant| {
            grant.includes(right) && self.reaches(&grant.scope, site) && grant.limits.has_camera(camera)
        })
    }

    pub fn may_at_camera(&self, right: Right, site: &SiteId, camera: &str) -> bool {
        self.grants_at(right, site, camera).next().is_some()
            || (right == Right::PostEvents
                && self.posts_events().is_some_and(|scope| self.reaches(scope, site)))
    }

    /// What of a camera the caller may view or export at `now`. `None`: nothing, not even live pictures.
    ///
    /// An approval adds a period, but no camera and no right that the caller's roles lack.
    pub fn sight(&self, right: Right, site: &SiteId, camera: &str, now: UnixMicros) -> Option<Sight> {
        let mut grants =
            self.grants_at(right, site, camera).filter(|grant| grant.role != Role::Auditor).peekable();
        grants.peek()?;
        let left = grants
            .map(|grant| grant.unapproved(self.approval_required()))
            .filter(|grant| grant.includes(right));
        let by_role = left.filter_map(|grant| match grant.limits.last_minutes {
            None => Some(ALWAYS),
            Some(0) => None,
            Some(minutes) => Some((now - Duration::from_mins(minutes.into()), now + CLOCK_AHEAD_MAX)),
        });
        let approved =
            self.accounts.approvals(now).filter_map(|(_, Approval { user, request, approved_by, .. })| {
                let is_meant =
                    user.as_str() == self.name() && request.site == *site && request.cameras.contains(camera);
                (is_meant && approved_by.is_some() && (request.export || right != Right::Export))
                    .then_some((request.from_us, request.to_us))
            });
        Some(Sight::of(by_role.chain(approved).collect()))
    }

    /// Nothing for whoever has the daemon's own token.
    pub fn approval_required(&self) -> ApprovalRequired {
        self.accounts.approval_required()
    }

    pub fn has_approvers(&self) -> bool {
        !self.accounts.approval_rules().is_empty()
    }

    /// Whether it can approve requests about this site.
    pub fn approves_at(&self, site: &SiteId) -> bool {
        let user = self.name.as_deref().and_then(|name| UserName::new(name).ok());
        user.is_some_and(|user| self.accounts.check_approver(&user, Some(site)).is_ok())
    }

    /// Whether it may know what other people have asked to see of this site.
    pub fn oversees_requests(&self, site: &SiteId) -> bool {
        self.approves_at(site) || self.may(Right::Audit, site)
    }

    /// False if the caller may view all times of all cameras at each of its sites.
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
    pub fn caller_of_token(self: &Arc<Self>, shown: &str, now: UnixMicros) -> Option<Caller> {
        let hash = SecretHash::of(shown);
        let (name, token) =
            self.tokens().iter().find(|(_, token)| token.hash == hash && now < token.expires)?;
        let caller = self.caller(&Principal::name_of_token(name), &token.grants);
        Some(caller.posting_events(token.posts_events.clone()))
    }

    fn caller(self: &Arc<Self>, name: &str, grants: &[Grant]) -> Caller {
        Caller::new(name, grants, self.clone()).created_at(self.principal(name).created)
    }
}
