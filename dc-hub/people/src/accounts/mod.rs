//! Who may use this hub: signing in, and changes of accounts.
//!
//! Accounts are in the control log (`ControlState::accounts`), so every node knows them. Checking a session or a
//! token needs no other node; changes need a majority, and so does using up the code of a second factor.

mod approval_status;
mod approvals;
mod bindings;
mod claims;
pub mod http;
pub mod openid;
mod provider;
mod removal;
pub mod requirements;
mod second_factor;
pub mod sessions;
mod site_sign_in;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use access::{
    AccountCommand, AccountRefusal, Accounts, AdminSetupLink, Caller, FailedAttempts, PasswordHash,
    Principal, Proof, Secret, SecretHash, Session, SessionKey, UserName, WeakPassword,
};
use cluster::config::OpenIdConfig;
use cluster::sharing::{self, ShareError};
use control_log::{ControlLog, ProposeError};
use decide::control::{CommandRefusal, ControlCommand, ControlState};
use parking_lot::{Mutex, MutexGuard};
use serve::{Authenticator, Credentials, DryRun, Exports, Token, WorkError, WorkQueue};
use utoipa_axum::router::OpenApiRouter;
use wire::UnixMicros;

pub use approval_status::approval_status;
use provider::Provider;

/// Each takes 19 MiB of memory and tens of milliseconds of a processor.
const PASSWORDS_CHECKED_AT_ONCE: usize = 2;
const PASSWORDS_WAITING_MAX: usize = 100;
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);
const ADMIN_LINK_VALIDITY: Duration = Duration::from_secs(24 * 3600);

/// The accounts of this hub, as this node knows them.
pub struct AccountService {
    log: ControlLog,
    /// The daemon's own token, for whoever can read its files.
    token: Token,
    /// `None`: people sign in with passwords only.
    provider: Option<Arc<Provider>>,
    attempts: Arc<Mutex<FailedAttempts>>,
    passwords: WorkQueue,
    /// Those that only this node knows.
    exports: Arc<Exports>,
    /// By this node's configuration, which applies before the log has it.
    requires_second_factor: AtomicBool,
}

/// Operations below `/api/v1`.
pub fn routes() -> OpenApiRouter<Arc<AccountService>> {
    http::routes()
        .merge(sessions::routes())
        .merge(approvals::routes())
        .merge(bindings::routes())
        .merge(removal::routes())
        .merge(second_factor::routes())
}

/// The operations that work without signing in.
pub fn public_routes() -> OpenApiRouter<Arc<AccountService>> {
    sessions::public_routes().merge(openid::public_routes())
}

/// Why somebody can't sign in, or an account can't be changed.
#[derive(Debug, thiserror::Error)]
pub enum AccountError {
    /// Doesn't say which, so that nobody learns which accounts exist.
    #[error("the user name or the password is wrong")]
    WrongPassword,
    #[error("this account has a second factor: also give the code of its app, or a recovery code")]
    CodeNeeded,
    #[error("the code is wrong: use the one that the app shows now, and check the phone's clock")]
    WrongCode,
    #[error(
        "the code is wrong: the hub was restored from a backup, so only recovery codes work until you set up the app again"
    )]
    WrongRecoveryCode,
    #[error(
        "a code works only once, so a majority of the hub's nodes must accept it, and that has failed ({0}): try again \
         with the next code. Sessions, API tokens and `sudo holdfast` on a node still work"
    )]
    CodeNotCommitted(ProposeError),
    #[error("too many wrong codes: try again in {} minutes", .0.as_secs().div_ceil(60))]
    TooManyCodes(Duration),
    #[error("too many wrong passwords: try again in {} minutes", .0.as_secs().div_ceil(60))]
    TooManyAttempts(Duration),
    #[error(transparent)]
    WeakPassword(#[from] WeakPassword),
    #[error(transparent)]
    Refused(#[from] CommandRefusal),
    #[error(transparent)]
    NotCommitted(#[from] ProposeError),
    #[error(transparent)]
    NotChecked(#[from] WorkError),
    #[error("this node can't tell who has access, so ask another one or run `sudo holdfast` on it: {0}")]
    Outdated(&'static str),
    #[error("the node is stopping")]
    Stopping,
}

impl From<ShareError> for AccountError {
    fn from(error: ShareError) -> Self {
        match error {
            ShareError::NotCommitted(error) => Self::NotCommitted(error),
            ShareError::Refused(refusal) => Self::Refused(refusal),
            ShareError::NotApplied => Self::NotCommitted(ProposeError::Unknown(error.to_string())),
        }
    }
}

impl Authenticator for AccountService {
    fn caller(&self, credentials: &Credentials) -> Option<Caller> {
        if self.check_current().is_err() {
            return self.token.caller(credentials);
        }
        let (accounts, now) = (self.log.state().accounts().clone(), wire::clock::wall());
        match credentials {
            Credentials::Token(shown) => {
                let local = self.token.caller(credentials);
                // The command line sends its session in this way, too.
                local
                    .or_else(|| accounts.caller_of_token(shown, now))
                    .or_else(|| self.of_session(&accounts, shown, now))
            }
            Credentials::Session(shown) => self.of_session(&accounts, shown, now),
        }
    }

    fn doubt(&self) -> Option<serve::ApiError> {
        self.check_current().err().map(Into::into)
    }
}

impl AccountService {
    pub fn new(log: ControlLog, token: Token, openid: Option<OpenIdConfig>, exports: Arc<Exports>) -> Self {
        let passwords = WorkQueue::new("password checks", PASSWORDS_CHECKED_AT_ONCE, PASSWORDS_WAITING_MAX);
        Self {
            log,
            token,
            provider: openid.map(|config| Arc::new(Provider::new(config))),
            attempts: Arc::default(),
            passwords,
            exports,
            requires_second_factor: AtomicBool::new(false),
        }
    }

    /// Fails if this node knows its accounts to be old, so that a token or a password may have been withdrawn since. A node that has
    /// merely lost its majority passes.
    fn check_current(&self) -> Result<(), AccountError> {
        self.log.why_behind().map_or(Ok(()), |why| Err(AccountError::Outdated(why)))
    }

    /// It opens nothing by itself: the account may have a second factor.
    async fn check_password(
        &self,
        user: &UserName,
        password: String,
        address: IpAddr,
    ) -> Result<(), AccountError> {
        self.check_current()?;
        let keys = [format!("user {user}"), format!("address {address}")];
        refuse_if_locked_out(&self.attempts, &keys)?;
        let known = self.log.state().accounts().users().get(user).and_then(|user| user.password.clone());
        let attempts = self.attempts.clone();
        let check = move || check_password(&attempts, &keys, known, &password);
        if !self.passwords.run(check).await?? {
            tracing::warn!(%user, %address, "failed to sign in: wrong user name or password");
            return Err(AccountError::WrongPassword);
        }
        Ok(())
    }

    /// Returns a new session and the token for its cookie.
    async fn begin_session(&self, user: UserName, proof: Proof) -> Result<(Session, String), AccountError> {
        // The other nodes would accept the session too.
        self.check_current()?;
        // That time is by the leader's clock, which may be ahead.
        let earliest = self.log.state().accounts().users().get(&user).map(|account| account.sessions_from);
        let session =
            Session::new(user, wire::clock::wall().max(earliest.unwrap_or_default())).proven_by(proof);
        let token = self.session_key().await?.seal(&session);
        Ok((session, token))
    }

    fn session(&self, accounts: &Accounts, token: &str, now: UnixMicros) -> Option<Session> {
        let session = accounts.session(token, now)?;
        // It may be that of a stranger from the provider. The owner signs in again with the password.
        let is_doubtful = self.provider.is_some()
            && session.predates_bindings()
            && accounts.users().get(&session.user)?.password.is_some();
        (!is_doubtful).then_some(session)
    }

    fn of_session(&self, accounts: &Arc<Accounts>, token: &str, now: UnixMicros) -> Option<Caller> {
        let session = self.session(accounts, token, now)?;
        let caller = accounts.caller_of_session(&session)?;
        Some(if self.must_enrol(accounts, &session) { caller.only_for_enrolment() } else { caller })
    }

    /// The key is made when somebody signs in for the first time.
    async fn session_key(&self) -> Result<SessionKey, AccountError> {
        if self.log.state().accounts().session_key().is_none() {
            let new = AccountCommand::SetSessionKey(SessionKey::random());
            // Another node may have been faster.
            match self.change(new).await {
                Ok(()) | Err(AccountError::Refused(_)) => {}
                Err(error) => return Err(error),
            }
        }
        self.log.state().accounts().session_key().copied().ok_or(AccountError::Stopping)
    }

    /// Hashes a new password, unless it is too weak.
    async fn hash(&self, user: &UserName, password: String) -> Result<PasswordHash, AccountError> {
        let user = user.clone();
        Ok(self.passwords.run(move || PasswordHash::new(user.as_str(), &password)).await??)
    }

    /// Creates a link with which somebody becomes administrator, once. Earlier ones don't work any more.
    pub async fn offer_admin_link(&self, by: Option<Principal>) -> Result<Secret, AccountError> {
        let link = Secret::new("admin");
        let expires = wire::clock::wall() + ADMIN_LINK_VALIDITY;
        self.change(AccountCommand::OfferAdminLink(AdminSetupLink { hash: link.hash(), expires, by }))
            .await?;
        Ok(link)
    }

    async fn use_admin_link(&self, link: &str, user: UserName, password: String) -> Result<(), AccountError> {
        let link = SecretHash::of(link);
        // Before hashing the password: whoever has no link could keep the processor busy.
        if !self.log.state().accounts().has_admin_link(link, wire::clock::wall()) {
            return Err(CommandRefusal::from(AccountRefusal::InvalidLink).into());
        }
        let password = self.hash(&user, password).await?;
        self.change(AccountCommand::UseAdminLink { link, user, password }).await
    }

    /// Returns once this node has applied the change, unless it is far behind.
    async fn change(&self, command: AccountCommand) -> Result<(), AccountError> {
        if command.creates_or_removes_principal() && !self.log.state().accounts().records_origins() {
            self.commit(AccountCommand::RecordOrigins).await?;
        }
        self.commit(command).await
    }

    async fn commit(&self, command: AccountCommand) -> Result<(), AccountError> {
        let committed = self.log.propose(ControlCommand::Accounts(command)).await?;
        // A follower hears of the commit after the leader's answer.
        let mut entries = self.log.follow();
        let applied =
            async { while entries.next().await.is_some_and(|entry| entry.index < committed.index) {} };
        let _ = tokio::time::timeout(APPLY_TIMEOUT, applied).await; // it is committed in any case
        committed.outcome?;
        Ok(())
    }

    /// Like [`Self::change`]. A dry run applies the command to a copy, and so fails for the same reasons.
    async fn change_unless(&self, dry_run: DryRun, command: AccountCommand) -> Result<(), AccountError> {
        if dry_run.is_set() { self.check(&command).await } else { self.change(command).await }
    }

    async fn check(&self, command: &AccountCommand) -> Result<(), AccountError> {
        let apply =
            |state: &ControlState| Accounts::clone(state.accounts()).apply(wire::clock::wall(), command);
        if apply(&self.log.state()).is_err() {
            // This node may be cut off, and must not say that a token which works elsewhere doesn't exist.
            apply(&*sharing::current(&self.log).await?).map_err(CommandRefusal::from)?;
        }
        Ok(())
    }
}

/// The limit is checked again here, since any number of guesses may have waited in the queue together.
fn check_password(
    attempts: &Mutex<FailedAttempts>,
    keys: &[String; 2],
    known: Option<PasswordHash>,
    password: &str,
) -> Result<bool, AccountError> {
    refuse_if_locked_out(attempts, keys)?;
    let is_right = match known {
        Some(hash) => hash.verify(password),
        None => {
            PasswordHash::dummy_verify();
            false
        }
    };
    match is_right {
        true => lock(attempts).succeed(keys),
        false => lock(attempts).fail(keys, now()),
    }
    Ok(is_right)
}

fn refuse_if_locked_out(attempts: &Mutex<FailedAttempts>, keys: &[String]) -> Result<(), AccountError> {
    lock(attempts).wait(keys, now()).map_or(Ok(()), |wait| Err(AccountError::TooManyAttempts(wait)))
}

fn lock(attempts: &Mutex<FailedAttempts>) -> MutexGuard<'_, FailedAttempts> {
    attempts.lock()
}

/// Prints a link for the first administrator, if the hub has none and this node can change that.
pub async fn print_first_admin_link(service: Arc<AccountService>, base: String) {
    if service.log.state().accounts().has_administrator() {
        return;
    }
    match service.offer_admin_link(None).await {
        Ok(link) => tracing::info!(
            "no administrator exists yet: create the first one within 24 hours at {base}/welcome#{}",
            link.reveal()
        ),
        Err(error) => tracing::warn!(
            %error,
            "no administrator exists yet, and generating the setup link failed: run `holdfast admin link` on \
             a hub node"
        ),
    }
}

fn now() -> Duration {
    Duration::from_micros(wire::clock::boot_us())
}
