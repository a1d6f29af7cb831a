//! The ONVIF requests with which a recorder gets a keyframe, or finds a recording on a card.
//!
//! XML isn't parsed: a body must be the recorder's own text, byte for byte, apart from a few plain values.

use super::Verdict;
use super::request::Request;
use super::values::{has_keyword, is_authority, is_authorization, is_word};
use crate::refusal::Refusal;

/// Stands for a value in the templates below.
const VALUE: &str = "{}";
const START: &str =
    r#"<?xml version="1.0" encoding="utf-8"?><s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope">"#;
const LOGIN: &str = concat!(
    r#"<s:Header><Security s:mustUnderstand="1" "#,
    r#"xmlns="http://docs.oasis-open.org/wss/2004/01/oasis-200401-wss-wssecurity-secext-1.0.xsd">"#,
    "<UsernameToken><Username>{}</Username><Password ",
    r#"Type="http://docs.oasis-open.org/wss/2004/01/oasis-200401-wss-username-token-profile-1.0#PasswordDigest">"#,
    "{}</Password><Nonce>{}</Nonce><Created ",
    r#"xmlns="http://docs.oasis-open.org/wss/2004/01/oasis-200401-wss-wssecurity-utility-1.0.xsd">"#,
    "{}</Created></UsernameToken></Security></s:Header>",
);
const DEVICE: &str = "http://www.onvif.org/ver10/device/wsdl";
const MEDIA: &str = "http://www.onvif.org/ver10/media/wsdl";
const SEARCH: &str = "http://www.onvif.org/ver10/search/wsdl";
const RECORDING: &str = "http://www.onvif.org/ver10/recording/wsdl";
const REPLAY: &str = "http://www.onvif.org/ver10/replay/wsdl";

/// Namespace, name, and the rest of the element.
type Operation = (&'static str, &'static str, &'static str);

const OPERATIONS: [Operation; 5] = [
    (DEVICE, "GetSystemDateAndTime", "/>"),
    (DEVICE, "GetDeviceInformation", "/>"),
    (DEVICE, "GetCapabilities", "><Category>Media</Category></GetCapabilities>"),
    (MEDIA, "GetProfiles", "/>"),
    (MEDIA, "SetSynchronizationPoint", "><ProfileToken>{}</ProfileToken></SetSynchronizationPoint>"),
];
/// None of them changes anything at the camera.
const SEARCH_OPERATIONS: [Operation; 7] = [
    (DEVICE, "GetServices", "><IncludeCapability>false</IncludeCapability></GetServices>"),
    (
        MEDIA,
        "GetStreamUri",
        concat!(
            r#" xmlns:tt="http://www.onvif.org/ver10/schema"><StreamSetup><tt:Stream>RTP-Unicast</tt:Stream>"#,
            "<tt:Transport><tt:Protocol>RTSP</tt:Protocol></tt:Transport></StreamSetup>",
            "<ProfileToken>{}</ProfileToken></GetStreamUri>",
        ),
    ),
    (SEARCH, "FindRecordings", "><Scope/><KeepAliveTime>PT10S</KeepAliveTime></FindRecordings>"),
    (
        SEARCH,
        "GetRecordingSearchResults",
        "><SearchToken>{}</SearchToken><MaxResults>100</MaxResults><WaitTime>PT2S</WaitTime></GetRecordingSearchResults>",
    ),
    (SEARCH, "EndSearch", "><SearchToken>{}</SearchToken></EndSearch>"),
    (RECORDING, "GetRecordingJobs", "/>"),
    (
        REPLAY,
        "GetReplayUri",
        concat!(
            r#" xmlns:tt="http://www.onvif.org/ver10/schema"><StreamSetup><tt:Stream>RTP-Unicast</tt:Stream>"#,
            "<tt:Transport><tt:Protocol>RTSP</tt:Protocol></tt:Transport></StreamSetup>",
            "<RecordingToken>{}</RecordingToken></GetReplayUri>",
        ),
    ),
];

/// `paths` are those of the camera's services in the recorder's list.
pub fn check_onvif(request: &Request<'_>, paths: &[String]) -> Result<Verdict, Refusal> {
    check(request, paths, &OPERATIONS)
}

/// Like [`check_onvif`], and lets the search for a recording through.
pub fn check_search(request: &Request<'_>, paths: &[String]) -> Result<Verdict, Refusal> {
    check(request, paths, &[&OPERATIONS[..], &SEARCH_OPERATIONS].concat())
}

fn check(request: &Request<'_>, paths: &[String], operations: &[Operation]) -> Result<Verdict, Refusal> {
    let target = request.target;
    if (request.method, request.version) != ("POST", "HTTP/1.1") || !paths.iter().any(|path| path == target) {
        return Err(Refusal::forbidden_request(
            "over HTTP, only requests to the camera's ONVIF services are allowed",
        ));
    }
    let body = str::from_utf8(request.body).unwrap_or_default();
    let action = action_of(body, operations)
        .ok_or_else(|| Refusal::forbidden_request("recording doesn't need this ONVIF request"))?;
    let host = request.required("Host", is_authority)?;
    let login = request.optional("Authorization", |value| is_authorization(value, target))?;
    Ok(Verdict::Forward(format!(
        "POST {target} HTTP/1.1\r\n{host}User-Agent: holdfast-gateway\r\n\
         Content-Type: application/soap+xml; charset=utf-8; action=\"{action}\"\r\n\
         Content-Length: {}\r\n{login}\r\n{body}",
        body.len()
    )))
}

fn action_of(envelope: &str, operations: &[Operation]) -> Option<String> {
    let content = envelope.strip_prefix(START)?;
    let body = strip_template(content, LOGIN).unwrap_or(content);
    operations.iter().find_map(|(namespace, name, rest)| {
        let template = format!("<s:Body><{name} xmlns=\"{namespace}\"{rest}</s:Body></s:Envelope>");
        strip_template(body, &template)?.is_empty().then(|| format!("{namespace}/{name}"))
    })
}

/// What follows `template` at the start of `text`.
fn strip_template<'a>(text: &'a str, template: &str) -> Option<&'a str> {
    let mut literals = template.split(VALUE);
    let rest = text.strip_prefix(literals.next()?)?;
    literals.try_fold(rest, |rest, literal| {
        let (value, after) = rest.split_at(rest.find('<')?);
        after.strip_prefix(literal).filter(|_| is_word(value, " +-./:=@_", 64) && !has_keyword(value))
    })
}
