//! What can go wrong with the store, each as a sentence for the operator.

use archive::ArchiveError;

/// `store` is the store's URL, and `why` what it or the system has answered. Neither contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The store is there, and has no object of this name.
    #[error("the store has no object {0}")]
    NotFound(String),
    #[error("an object in the store is damaged: {0}")]
    Damaged(String),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error("the store {store} can't be reached: {why}")]
    Unreachable { store: String, why: String },
    #[error("the store {store} is throttling requests: {why}")]
    Throttled { store: String, why: String },
    #[error("the store {store} is full: {why}")]
    Full { store: String, why: String },
    #[error("the store {store} is read-only, or this node is denied access to it: {why}")]
    Denied { store: String, why: String },
    #[error(
        "the store {store} refuses this node's credentials: {why}; check store.access_key_id, store.secret_access_key_file and store.region"
    )]
    Credentials { store: String, why: String },
    #[error("the bucket of the store {store} doesn't exist: create it, or correct store.url")]
    NoBucket { store: String },
    #[error("the folder of the store {store} doesn't exist: is it mounted? Holdfast never creates it")]
    NoFolder { store: String },
    #[error("the store {store} has no holdfast.json: is it mounted, and is store.url right?")]
    NoMarker { store: String },
    #[error(
        "the store {store} belongs to another installation ({theirs}): give this hub a bucket, prefix or folder of its own"
    )]
    OtherInstallation { store: String, theirs: String },
    #[error(
        "the store {store} was given up by `holdfast store replace`: name its successor in [store], and restart this node"
    )]
    GivenUp { store: String },
    #[error("the store {store} has format {format}, which a later release has written: update this node")]
    NewerFormat { store: String, format: u32 },
    #[error(
        "the store {store} is used by a hub that was rebuilt or restored after this one began: shut this one down. It deletes nothing"
    )]
    Superseded { store: String },
    #[error("the store {store} keeps no versions, so it knows nothing of earlier times")]
    NoVersions { store: String },
    /// A file that `[store]` names can't be used.
    #[error("{0}")]
    Settings(String),
    #[error("the store {store} has failed: {why}")]
    Failed { store: String, why: String },
}
