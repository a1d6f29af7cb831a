//! What nodes ask each other. A call is declared with [`call!`], beside the code that answers it.

use std::io;
use std::marker::PhantomData;
use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Declares a [`Call`], and the test that holds it against its examples in `dc-hub/golden/calls`. Nodes of two releases talk,
/// so a topic is never renamed, and members are only added.
///
/// Without `within`, another node has 30 s to answer, and this node as long as it needs.
#[macro_export]
macro_rules! call {
    ($vis:vis $name:ident = $topic:literal: $question:ty => $answer:ty $(, within $patience:expr)?) => {
        $vis const $name: $crate::relay::Call<$question, $answer> =
            $crate::relay::Call::declared($topic, &[$($patience)?]);

        #[cfg(test)]
        #[allow(non_snake_case)]
        mod $name {
            #[test]
            fn matches_its_examples() {
                let (question, answer) = super::$name.rewrites();
                hub_fixtures::calls::check_call($topic, question, answer);
            }
        }
    };
}

/// A topic with the question `Q` and the answer `A`.
pub struct Call<Q, A> {
    pub(super) topic: &'static str,
    pub(super) patience: Option<Duration>,
    types: PhantomData<fn(Q) -> A>,
}

impl<Q, A> Copy for Call<Q, A> {}

impl<Q, A> Clone for Call<Q, A> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<Q, A> Call<Q, A> {
    /// Only for [`call!`].
    pub const fn declared(topic: &'static str, patience: &[Duration]) -> Self {
        Self { topic, patience: patience.first().copied(), types: PhantomData }
    }

    pub fn topic(self) -> &'static str {
        self.topic
    }
}

impl<Q: Recorded, A: Recorded> Call<Q, A> {
    /// Of the question and of the answer. Only for [`call!`].
    pub fn rewrites(self) -> (Option<Rewrite>, Option<Rewrite>) {
        (Q::REWRITE, A::REWRITE)
    }
}

/// Reads a question or an answer, and writes it again.
type Rewrite = fn(Bytes) -> io::Result<Bytes>;

/// What can be held against recorded examples.
pub trait Recorded {
    const REWRITE: Option<Rewrite>;
}

impl<T: Payload> Recorded for T {
    const REWRITE: Option<Rewrite> = Some(|bytes| T::decode(bytes)?.encode());
}

impl Recorded for Streamed {
    const REWRITE: Option<Rewrite> = None;
}

/// The answer of a call whose stream stays open, for as many messages as both ends like.
pub enum Streamed {}

/// A question or an answer, of at most 64 MiB. It is JSON, unless its type has an encoding of its own.
pub trait Payload: Sized + Send + Sync + 'static {
    fn encode(&self) -> io::Result<Bytes>;
    fn decode(bytes: Bytes) -> io::Result<Self>;
}

impl<T: Serialize + DeserializeOwned + Send + Sync + 'static> Payload for T {
    fn encode(&self) -> io::Result<Bytes> {
        Ok(serde_json::to_vec(self)?.into())
    }

    fn decode(bytes: Bytes) -> io::Result<Self> {
        Ok(serde_json::from_slice(&bytes)?)
    }
}

#[derive(Default)]
pub struct Raw(pub Bytes);

impl Payload for Raw {
    fn encode(&self) -> io::Result<Bytes> {
        Ok(self.0.clone())
    }

    fn decode(bytes: Bytes) -> io::Result<Self> {
        Ok(Self(bytes))
    }
}
