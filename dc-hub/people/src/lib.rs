//! How the hub deals with people.
//!
//! | module | holds |
//! |---|---|
//! | [`accounts`] | accounts, sessions and tokens |
//! | [`audit_log`] | the record of what they did, and its copies at other nodes |
//! | [`review`] | what a person has to check after a restore |
//! | [`alerts`] | telling people about problems, and silences |
//! | [`public_certificate`] | the certificate that browsers trust, by ACME |

pub mod accounts;
pub mod alerts;
pub mod audit_log;
pub mod public_certificate;
pub mod review;
