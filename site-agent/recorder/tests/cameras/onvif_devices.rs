//! Every camera of an ONVIF device is found, whatever the device gets wrong.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::Arc;

use recorder::recording::camera::{DeviceRegistry, FailedLoginLimit, inspect};
use recorder::settings::Credentials;
use rustls::pki_types::PrivateKeyDer;
use service::config::Secret;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Habit {
    /// Without it, only the older Media service is there, which doesn't describe the H.265 main streams.
    HasMedia2,
    OnlyHttps,
    RefusesAction,
    RefusesMustUnderstand,
    /// A piece of the request comes before each answer.
    Echoes,
}

const CHANNELS: usize = 3;

fn profiles(is_media2: bool) -> String {
    let profile = |channel: usize, (stream, codec, width): (&str, &str, u32)| {
        let source = format!("><SourceToken>{channel}</SourceToken><Bounds width='1920' height='9'/>");
        let encoder = format!("><Encoding>{codec}</Encoding><Width>{width}</Width><Height>9</Height>");
        let parts = match (is_media2, codec) {
            (true, _) => format!(
                "<Configurations><VideoSource{source}</VideoSource><VideoEncoder{encoder}</VideoEncoder></Configurations>"
            ),
            (false, "H265") => format!("<VideoSourceConfiguration{source}</VideoSourceConfiguration>"),
            (false, _) => format!(
                "<VideoSourceConfiguration{source}</VideoSourceConfiguration><VideoEncoderConfiguration{encoder}</VideoEncoderConfiguration>"
            ),
        };
        format!("<Profiles token='{channel}-{stream}'>{parts}</Profiles>")
    };
    (0..CHANNELS)
        .flat_map(|channel| {
            [("main", "H265", 1920), ("sub", "H264", 640)].map(|stream| profile(channel, stream))
        })
        .collect()
}

fn answer(habits: &[Habit], request: &str) -> (u16, String) {
    let fault = |text: &str| (500, format!("<Fault><Reason><Text>{text}</Text></Reason></Fault>"));
    let between = |start: &str, end: char| {
        request
            .split_once(start)
            .expect("the test's own device")
            .1
            .split(end)
            .next()
            .expect("the test's own device")
    };
    if habits.contains(&Habit::RefusesAction) && request.contains("action=") {
        return fault("The [action] cannot be processed at the receiver.");
    }
    if habits.contains(&Habit::RefusesMustUnderstand) && request.contains("mustUnderstand") {
        return fault("The data in element 'Security' must be understood but cannot be handled");
    }
    let operation = between("<s:Body><", ' ');
    let content = match operation {
        _ if !request.contains("UsernameToken") => return fault("Sender not authorized"),
        "GetDeviceInformation" => String::new(),
        "GetServices" if habits.contains(&Habit::HasMedia2) => {
            "<Service><Namespace>http://www.onvif.org/ver20/media/wsdl</Namespace><XAddr>http://192.0.2.1/two</XAddr></Service>".to_owned()
        }
        "GetProfiles" => profiles(request.starts_with("POST /two ")),
        "GetStreamUri" => format!("<Uri>rtsp://192.0.2.1/{}?a&b</Uri>", between("<ProfileToken>", '<')),
        _ => return fault("ter:ActionNotSupported"),
    };
    (200, format!("<{operation}Response>{content}</{operation}Response>"))
}

/// Answers once, with a byte that isn't UTF-8, and drops the connection when the next request comes.
fn serve(
    connection: impl Read + Write,
    echoes: bool,
    respond: &dyn Fn(&str) -> (u16, String, String),
) -> std::io::Result<()> {
    let (mut connection, mut request) = (BufReader::new(connection), Vec::new());
    while !request.ends_with(b"</s:Envelope>") && connection.read_until(b'>', &mut request)? > 0 {}
    let (status, headers, body) = respond(&String::from_utf8_lossy(&request));
    if echoes {
        connection.get_mut().write_all(b"POST /onvif\0HTTP/1.1\0\0Host\0 camera\0\0Accept\0 *")?;
    }
    let head = format!("HTTP/1.1 {status} X\r\n{headers}Content-Length: {}\r\n\r\n", body.len() + 1);
    connection.get_mut().write_all(&[head.as_bytes(), body.as_bytes(), b"\xc9"].concat())?;
    connection.fill_buf().map(drop)
}

fn listen(tls: bool, echoes: bool, respond: impl Fn(&str) -> (u16, String, String) + Send + 'static) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("the test's own device");
    let port = listener.local_addr().expect("the test's own device").port();
    let made = rcgen::generate_simple_self_signed(["camera".to_owned()]).expect("the test's own device");
    let config = rustls::ServerConfig::builder_with_provider(wire::crypto_provider());
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let config =
        config.with_safe_default_protocol_versions().expect("the test's own device").with_no_client_auth();
    let config =
        Arc::new(config.with_single_cert(vec![made.cert.der().clone()], key).expect("the test's own device"));
    std::thread::spawn(move || {
        for connection in listener.incoming().flatten() {
            let session = rustls::ServerConnection::new(config.clone()).expect("the test's own device");
            let _ = if tls {
                serve(rustls::StreamOwned::new(session, connection), echoes, &respond)
            } else {
                serve(connection, echoes, &respond)
            };
        }
    });
    port
}

#[tokio::test]
async fn every_mix_of_habits_gives_the_main_and_sub_stream_of_every_channel() {
    let all = [
        Habit::HasMedia2,
        Habit::OnlyHttps,
        Habit::RefusesAction,
        Habit::RefusesMustUnderstand,
        Habit::Echoes,
    ];
    for mix in 0..1 << all.len() {
        let habits: Vec<_> = (0..all.len()).filter(|bit| mix >> bit & 1 == 1).map(|bit| all[bit]).collect();
        let (is_https, own) = (habits.contains(&Habit::OnlyHttps), habits.clone());
        let echoes = habits.contains(&Habit::Echoes);
        let mut port = listen(is_https, echoes, move |request| {
            let (status, body) = answer(&own, request);
            (status, String::new(), body)
        });
        if is_https {
            port = listen(false, echoes, move |_| {
                (302, format!("Location: https://192.0.2.1:{port}/\r\n"), String::new())
            });
        }
        let login = Credentials { username: "admin".to_owned(), password: Secret::new("secret") };
        let service = format!("http://127.0.0.1:{port}/onvif/device_service").parse().unwrap();
        let found = inspect(&service, Some(&login), &DeviceRegistry::in_memory(FailedLoginLimit::Site)).await;
        let found = found.unwrap_or_else(|error| panic!("{habits:?}: {error}"));
        assert_eq!(found.cameras.len(), CHANNELS, "{habits:?}");
        for (channel, camera) in found.cameras.iter().enumerate() {
            let streams: Vec<_> =
                camera.streams.iter().map(|(url, format)| (url.to_string(), &*format.codec)).collect();
            let url = |stream: &str| format!("rtsp://127.0.0.1/{channel}-{stream}?a&b");
            let main_codec = if habits.contains(&Habit::HasMedia2) { "H265" } else { "" };
            assert_eq!(streams, [(url("main"), main_codec), (url("sub"), "H264")], "{habits:?}");
        }
    }
}
