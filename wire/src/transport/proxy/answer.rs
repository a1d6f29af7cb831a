//! Reads a proxy's answer to `CONNECT`, and puts a refusal into words. Pure.

const HEAD_BYTES_MAX: usize = 16 << 10;
const HEADERS_MAX: usize = 100;
/// Logins that proxies offer instead of Basic.
const OTHER_LOGINS: [&str; 3] = ["NTLM", "Negotiate", "Digest"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    Incomplete,
    Connected,
    Refused(Refusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// Or its head is beyond the limits.
    NotHttp,
    Status(u16),
    /// 407, and it doesn't offer Basic.
    OtherLogin(&'static str),
}

impl Answer {
    /// `received` is all that has arrived so far.
    pub fn read(received: &[u8]) -> Self {
        let mut rest = &received[..received.len().min(HEAD_BYTES_MAX)];
        loop {
            let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
            let mut head = httparse::Response::new(&mut headers);
            let mut parser = httparse::ParserConfig::default();
            parser.allow_multiple_spaces_in_response_status_delimiters(true);
            parser.ignore_invalid_headers_in_responses(true);
            let length = match parser.parse_response(&mut head, rest) {
                Ok(httparse::Status::Complete(length)) => length,
                Ok(httparse::Status::Partial) if received.len() < HEAD_BYTES_MAX => return Self::Incomplete,
                _ => return Self::Refused(Refusal::NotHttp),
            };
            match head.code.unwrap_or_default() {
                100..=199 => rest = &rest[length..],
                200..=299 => return Self::Connected,
                407 => return Self::Refused(login_refusal(head.headers)),
                status => return Self::Refused(Refusal::Status(status)),
            }
        }
    }
}

fn login_refusal(headers: &[httparse::Header<'_>]) -> Refusal {
    let offers = |scheme: &str| {
        let offers = headers.iter().filter(|header| header.name.eq_ignore_ascii_case("proxy-authenticate"));
        let mut words = offers.flat_map(|header| header.value.split(|byte| b" ,".contains(byte)));
        words.any(|word| word.eq_ignore_ascii_case(scheme.as_bytes()))
    };
    let other = OTHER_LOGINS.into_iter().find(|scheme| offers(scheme)).filter(|_| !offers("Basic"));
    other.map_or(Refusal::Status(407), Refusal::OtherLogin)
}

impl Refusal {
    /// The proxy wants a login by Basic, or rejects the one that it has got.
    pub(super) const LOGIN: Self = Self::Status(407);

    /// Whether asking again at once would change nothing.
    pub(super) fn is_by_rule(self) -> bool {
        matches!(self, Self::OtherLogin(_) | Self::Status(400..=499))
    }

    pub(super) fn explain(self, has_login: bool, port: u16) -> String {
        match self {
            Self::NotHttp => "its answer isn't that of a web proxy; check its port".to_owned(),
            Self::OtherLogin(scheme) => format!(
                "it wants a login by {scheme} (407), but only Basic is supported; have it let this machine through"
            ),
            Self::Status(407) if has_login => "it rejects the user name or the password (407)".to_owned(),
            Self::Status(407) => "it wants a login (407); write http://USER:PASSWORD@HOST:PORT".to_owned(),
            Self::Status(403) => format!(
                "its rules forbid that (403); have this host and port {port} allowed for CONNECT, since most proxies allow only 443"
            ),
            Self::Status(status @ (500 | 502..=504)) => {
                format!("it can't resolve or reach that host ({status})")
            }
            Self::Status(status) => {
                format!("it answers with {status}; check that it allows CONNECT to this host and port {port}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_counts_once_its_head_is_complete() {
        for text in [
            "HTTP/1.0 200 Connection established\r\nProxy-agent: tinyproxy\r\n\r\n",
            "HTTP/1.1  200\n\n",
            "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n",
        ] {
            let text = text.as_bytes();
            assert_eq!(Answer::read(text), Answer::Connected);
            assert!((0..text.len()).all(|length| Answer::read(&text[..length]) == Answer::Incomplete));
        }
    }

    #[test]
    fn refusals_are_told_apart() {
        let login = |offer: &str| format!("HTTP/1.1 407 No\r\nproxy-authenticate: {offer}\r\n\r\n<html>");
        for (text, refusal) in [
            (login("Basic realm=\"NTLM\""), Refusal::Status(407)),
            (login("NTLM\r\nProxy-Authenticate: BASIC realm=a"), Refusal::Status(407)),
            (login("Negotiate, NTLM"), Refusal::OtherLogin("NTLM")),
            ("HTTP/1.1 403 Forbidden\r\n\r\n".to_owned(), Refusal::Status(403)),
            ("SSH-2.0-OpenSSH\r\n".to_owned(), Refusal::NotHttp),
            (format!("HTTP/1.1 200 {}", "a".repeat(HEAD_BYTES_MAX)), Refusal::NotHttp),
        ] {
            assert_eq!(Answer::read(text.as_bytes()), Answer::Refused(refusal), "{text}");
        }
    }
}
