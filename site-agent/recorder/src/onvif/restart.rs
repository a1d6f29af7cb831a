//! Asks a device to restart, with `SystemReboot` of its device service.

use std::io::ErrorKind::ConnectionRefused;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use wire::clock;

use super::client::{Client, OnvifError};
use super::soap::Request;
use super::{OnvifClient, Service, spawn_unless};

/// A device that needs a restart is often slow.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// For all requests together. The hub waits 45 s for the site's answer.
const TIMEOUT: Duration = Duration::from_secs(35);
/// The pause between looks at whether a device has gone down.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// What has become of a request to restart. The texts continue "the camera wasn't restarted: …".
#[derive(Debug, PartialEq, Eq)]
pub enum RestartAnswer {
    /// It has agreed, or has gone down without an answer, as some do when they restart at once.
    Restarts,
    Refuses(String),
    /// It has got neither the request nor a login.
    NotAsked(String),
}

pub(crate) async fn restart(service: Option<Service<'_>>) -> RestartAnswer {
    let (answered, answer) = oneshot::channel();
    // A refusal isn't passed on as an error: a login that may not restart the device can still ask it for keyframes.
    let request = move |onvif: &OnvifClient, client: &Client<'_>| {
        let _ = answered.send(ask(onvif, client, clock::now() + TIMEOUT)); // the caller may have gone
        Ok(())
    };
    spawn_unless(|_| false, service, request, "to restart");
    answer.await.unwrap_or_else(|_| RestartAnswer::NotAsked("its ONVIF service can't be reached".to_owned()))
}

fn ask(onvif: &OnvifClient, client: &Client<'_>, deadline: Instant) -> RestartAnswer {
    client.set_digest_only(onvif.is_digest_only.load(Ordering::Relaxed));
    let client = client.waiting(RESPONSE_TIMEOUT, deadline);
    let clock_offset_s = match client.read_clock_offset_s(&onvif.service) {
        Ok(offset_s) => offset_s,
        Err(OnvifError::Refused { .. }) => 0,
        Err(error) => return RestartAnswer::NotAsked(error.to_string()),
    };
    match client.send(&onvif.service, Request::Restart, Some(clock_offset_s)) {
        Ok(_) => RestartAnswer::Restarts,
        Err(error) if error.is_about_login() => {
            RestartAnswer::Refuses(format!("{error}. Most devices restart only for an administrator's login"))
        }
        Err(error @ OnvifError::Refused { .. }) => RestartAnswer::Refuses(error.to_string()),
        Err(OnvifError::Unreachable(ureq::Error::Io(error))) if error.kind() == ConnectionRefused => {
            RestartAnswer::Refuses("its ONVIF service refused the connection".to_owned())
        }
        Err(_) if goes_down(onvif, &client, deadline) => RestartAnswer::Restarts,
        Err(_) => {
            RestartAnswer::Refuses("it didn't answer the request, and hasn't gone down since".to_owned())
        }
    }
}

/// Whether the device stops answering. Each look gets its full time, so that a slow device isn't taken for one that is down.
fn goes_down(onvif: &OnvifClient, client: &Client<'_>, deadline: Instant) -> bool {
    while clock::now() + RESPONSE_TIMEOUT <= deadline {
        match client.read_clock_offset_s(&onvif.service) {
            Ok(_) | Err(OnvifError::Refused { .. }) => std::thread::sleep(LOOK_INTERVAL),
            Err(_) => return true,
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;
    use crate::source::access::tunnel::CameraEndpoint;

    /// What a device does when it is asked to restart.
    #[derive(Clone, Copy, PartialEq)]
    enum Reaction {
        Agrees,
        Refuses,
        HangsUp,
        GoesDown,
    }

    /// Asks a device that takes `delay` for each answer.
    fn answer_of(reaction: Reaction, delay: Duration, within: Duration) -> RestartAnswer {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            for mut connection in listener.incoming().map(Result::unwrap) {
                let mut request = String::new();
                while !request.ends_with("Envelope>") {
                    let mut bytes = [0; 4096];
                    let count = connection.read(&mut bytes).unwrap();
                    assert_ne!(count, 0, "{request}");
                    request += String::from_utf8_lossy(&bytes[..count]).trim_end();
                }
                std::thread::sleep(delay);
                let (status, name) = match reaction {
                    _ if !request.contains("SystemReboot") => (200, "GetSystemDateAndTimeResponse"),
                    Reaction::Agrees => (200, "SystemRebootResponse"),
                    Reaction::Refuses => (403, "Fault"),
                    Reaction::HangsUp => continue,
                    Reaction::GoesDown => return,
                };
                let body = format!("<Envelope><Body><{name}/></Body></Envelope>");
                write!(connection, "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}", body.len())
                    .unwrap();
            }
        });
        let onvif = OnvifClient::new(format!("http://{address}/onvif").parse().unwrap());
        let client = Client::new(CameraEndpoint::Socket(address), None, clock::now());
        ask(&onvif, &client, clock::now() + within)
    }

    #[test]
    fn the_answer_of_a_slow_device_is_awaited() {
        let delay = Duration::from_secs(2);
        let refusing = std::thread::spawn(move || answer_of(Reaction::Refuses, delay, TIMEOUT));
        assert_eq!(answer_of(Reaction::Agrees, delay, TIMEOUT), RestartAnswer::Restarts);
        let refused = refusing.join().unwrap();
        assert!(matches!(&refused, RestartAnswer::Refuses(why) if why.contains("403")), "{refused:?}");
    }

    #[test]
    fn a_device_without_an_answer_has_restarted_only_if_it_goes_down() {
        assert_eq!(answer_of(Reaction::GoesDown, Duration::ZERO, TIMEOUT), RestartAnswer::Restarts);
        let running = answer_of(Reaction::HangsUp, Duration::ZERO, RESPONSE_TIMEOUT + LOOK_INTERVAL);
        assert!(matches!(&running, RestartAnswer::Refuses(why) if why.contains("gone down")), "{running:?}");
    }
}
