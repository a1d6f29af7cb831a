//! A message as JSON, signed in the manner of Standard Webhooks.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use api::alerts::AlertMessage;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use ureq::http::Request;

use super::delivery::{Outcome, Setback};
use super::http::Endpoint;
use super::template::Template;

/// A receiver may do its work before it answers, so less patience makes copies.
const ANSWER_MAX: Duration = Duration::from_secs(120);

#[derive(Clone, Debug, PartialEq)]
pub struct Webhook {
    pub endpoint: Endpoint,
    pub key: Option<SigningKey>,
    /// `None`: the body is the message itself.
    pub template: Option<Template>,
}

#[derive(Clone, PartialEq, Eq)]
pub struct SigningKey(Arc<[u8]>);

impl Webhook {
    pub(super) async fn send(&self, message: &AlertMessage) -> Outcome {
        let body = match &self.template {
            Some(template) => serde_json::to_vec(&template.fill(message)),
            None => serde_json::to_vec(message),
        };
        let body = body
            .map_err(|error| Setback::MessageRefused.because(format!("can't write the message: {error}")))?;
        // That of the attempt, since receivers refuse old ones.
        let time_s = wire::clock::wall().0 / 1_000_000;
        let mut head = Request::post(self.endpoint.reveal())
            .header("content-type", "application/json")
            .header("webhook-id", &message.id)
            .header("webhook-timestamp", time_s);
        if let Some(key) = &self.key {
            head = head.header("webhook-signature", key.sign(&message.id, time_s, &body));
        }
        self.endpoint.call(head, Some(body), ANSWER_MAX).await
    }
}

impl SigningKey {
    /// `whsec_` and the key in base64, or any other text, whose bytes are the key.
    pub fn parse(secret: &str) -> Result<Self, &'static str> {
        let key = match secret.strip_prefix("whsec_") {
            Some(encoded) => {
                STANDARD.decode(encoded).map_err(|_| "begins with whsec_, but the rest is not base64")?
            }
            None => secret.as_bytes().to_vec(),
        };
        if key.is_empty() { Err("is empty") } else { Ok(Self(key.into())) }
    }

    pub(crate) fn is_short(&self) -> bool {
        self.0.len() < 16
    }

    pub(super) fn sign(&self, id: &str, time_s: i64, body: &[u8]) -> String {
        let mut signature = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, &self.0));
        signature.update(format!("{id}.{time_s}.").as_bytes());
        signature.update(body);
        format!("v1,{}", STANDARD.encode(signature.sign()))
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SigningKey(…)")
    }
}
