//! RTSP over HTTP, as QuickTime and ONVIF define it. The answer to a GET carries all that the camera sends. The body of a POST
//! with the same cookie carries all that we send, in base64.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::FutureExt;
use tokio::io::AsyncReadExt;
use url::{Position, Url};
use wire::version::USER_AGENT;

use super::error::RtspError;
use super::login::{Challenge, Login};
use super::message::{HEAD_BYTES_MAX, Head};
use super::transport::{Route, write_all};
use crate::source::access::tunnel::ByteStream;
use crate::source::device::login::AuthScheme;

const GET_HEADERS: &str = "Accept: application/x-rtsp-tunnelled\r\n";
/// Servers ignore this length, which all clients state and then exceed.
const POST_HEADERS: &str = "Content-Type: application/x-rtsp-tunnelled\r\nContent-Length: 32767\r\n\
                            Expires: Sun, 9 Jan 1972 00:00:00 GMT\r\n";

pub(super) struct HttpTunnel {
    url: Url,
    cookie: String,
    /// Of the web server. RTSP has its own.
    challenge: Option<Challenge>,
    post: Option<Box<dyn ByteStream>>,
}

impl HttpTunnel {
    pub(super) fn new(url: &Url) -> Self {
        Self { url: url.clone(), cookie: String::new(), challenge: None, post: None }
    }

    /// The connection on which the camera sends. A password that the web server accepts counts as right only once RTSP has
    /// answered too, or a wrong one for RTSP would be tried without limit.
    pub(super) async fn open(
        &mut self,
        route: &Route,
        login: Option<&Login>,
    ) -> Result<Box<dyn ByteStream>, RtspError> {
        // Darwin Streaming Server needs this length.
        self.cookie = hex::encode(&wire::clock::random_id()[..11]);
        self.post = None;
        route.transcript.note("asking for RTSP over HTTP");
        let mut may_log_in = true;
        loop {
            let mut get = self.request(route, login, "GET", GET_HEADERS).await?;
            let head = read_head(&mut get).await?;
            route.transcript.received(&head.0, "");
            let status = head.status().unwrap_or(0);
            if let Some(login) = login.filter(|_| status == 401 && may_log_in) {
                let challenge = Challenge::of(&head).map_err(|why| RtspError::Unsupported(why.to_owned()))?;
                if self.challenge.is_none() || challenge.scheme != AuthScheme::Digest {
                    login.attempt.approve(challenge.scheme).await.map_err(RtspError::Denied)?;
                }
                (self.challenge, may_log_in) = (Some(challenge), false);
                continue;
            }
            let Some(refusal) = refusal(status, &head, self.challenge.is_some()) else { return Ok(get) };
            if let Some(login) = login {
                login.attempt.handle_response(status).await;
            }
            return Err(refusal);
        }
    }

    pub(super) async fn write(
        &mut self,
        route: &Route,
        login: Option<&Login>,
        bytes: &[u8],
    ) -> Result<(), RtspError> {
        let open = self.post.take().and_then(|mut post| is_open(&mut post).then_some(post));
        let post = match open {
            Some(post) => post,
            None => self.request(route, login, "POST", POST_HEADERS).await?,
        };
        write_all(self.post.insert(post), STANDARD.encode(bytes).as_bytes()).await
    }

    /// On a new connection. HTTP/1.0 keeps the answer from coming in chunks.
    async fn request(
        &mut self,
        route: &Route,
        login: Option<&Login>,
        method: &str,
        headers: &str,
    ) -> Result<Box<dyn ByteStream>, RtspError> {
        let (host, target) =
            (&self.url[Position::BeforeHost..Position::AfterPort], &self.url[Position::BeforePath..]);
        let target = if target.starts_with('/') { target.to_owned() } else { format!("/{target}") };
        let mut text = format!(
            "{method} {target} HTTP/1.0\r\nHost: {host}\r\nUser-Agent: {USER_AGENT}\r\nx-sessioncookie: {}\r\n{headers}\
             Pragma: no-cache\r\nCache-Control: no-cache\r\n",
            self.cookie
        );
        if let (Some(login), Some(challenge)) = (login, &mut self.challenge) {
            text += &login.header(challenge, method, &target)?;
        }
        let mut connection = route.open().await?;
        write_all(&mut connection, (text + "\r\n").as_bytes()).await?;
        Ok(connection)
    }
}

/// Some servers end the POST after each request. What they answer to it means nothing.
fn is_open(post: &mut Box<dyn ByteStream>) -> bool {
    let mut answer = [0; 1024];
    (0..2).all(|_| !matches!(post.read(&mut answer).now_or_never(), Some(Ok(0) | Err(_))))
}

/// One byte at a time, because RTSP follows. Whatever isn't HTTP counts as a closed connection.
async fn read_head(connection: &mut Box<dyn ByteStream>) -> Result<Head, RtspError> {
    let mut head: Vec<u8> = Vec::new();
    while !head.ends_with(b"\n\r\n") && !head.ends_with(b"\n\n") {
        head.push(connection.read_u8().await.map_err(|_| RtspError::Closed)?);
        if head.len() > HEAD_BYTES_MAX || !(head.starts_with(b"HTTP/") || b"HTTP/".starts_with(&head)) {
            return Err(RtspError::Closed);
        }
    }
    Ok(Head(String::from_utf8_lossy(&head).into_owned()))
}

/// What the server is instead, unless this answer to GET opens a tunnel.
fn refusal(status: u16, head: &Head, has_logged_in: bool) -> Option<RtspError> {
    let content = head.get("Content-Type").unwrap_or_default().to_ascii_lowercase();
    let has = |word: &str| content.contains(word);
    let what = match status {
        200 if content.is_empty() || has("rtsp") || has("octet-stream") => return None,
        200 if has("multipart") => "sends MJPEG over HTTP, which can't be recorded",
        200 if has("mpegurl") => "sends HLS, which can't be recorded",
        200 if has("dash") => "sends MPEG-DASH, which can't be recorded",
        200 if has("flv") => "sends FLV over HTTP, which can't be recorded",
        200 if has("video/") => "sends a video file over HTTP, which can't be recorded",
        200 if has("image/") => "sends single pictures over HTTP, which can't be recorded",
        401 | 403 if has_logged_in => return Some(RtspError::Status(status)),
        401 => {
            "is a web server at this port, and wants a username and password before it offers RTSP over HTTP"
        }
        // The web server of a camera often starts before its video does.
        500 | 502..=504 => {
            let what = format!("is a web server at this port, and can't offer RTSP over HTTP now ({status})");
            return Some(RtspError::Faulty(what));
        }
        _ => "is a web server at this port, without RTSP over HTTP at this path",
    };
    Some(RtspError::Unsupported(format!("{what}: RTSP is usually at port 554")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_web_server_sends_instead_of_a_tunnel_is_named() {
        let said = |status: u16, content: &str| {
            let head = Head(format!("HTTP/1.0 {status} X\r\nContent-Type: {content}\r\n"));
            format!("{:?}", refusal(status, &head, false))
        };
        for (status, content, expected) in [
            (200, "application/x-rtsp-tunnelled", "None"),
            (200, "multipart/x-mixed-replace; boundary=a", "MJPEG over HTTP"),
            (200, "application/vnd.apple.mpegURL", "HLS"),
            (200, "video/x-flv", "FLV"),
            (200, "text/html", "is a web server"),
            (404, "application/x-rtsp-tunnelled", "is a web server"),
            (401, "", "password"),
            (503, "", "Faulty"),
        ] {
            assert!(said(status, content).contains(expected), "{}", said(status, content));
        }
    }
}
