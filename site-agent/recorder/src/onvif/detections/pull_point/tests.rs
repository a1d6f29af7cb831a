//! What a camera may do with a subscription, played by a device on a socket.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use parking_lot::Mutex;

use super::*;

const CREATE: &str = "CreatePullPointSubscription";
const PULL: &str = "PullMessages";
const SYNCHRONIZE: &str = "SetSynchronizationPoint";
const MOTION: &str = "<NotificationMessage><Topic>tns1:VideoSource/MotionAlarm</Topic><Message><Data>\
                      <SimpleItem Name='State' Value='true'/></Data></Message></NotificationMessage>";

#[derive(Clone)]
struct Asked {
    name: String,
    /// How often it was asked before.
    before: usize,
    port: u16,
    path: String,
    body: String,
}

#[derive(Clone)]
enum Reply {
    Content(String),
    Fault(&'static str),
    /// After the pause, these bytes and the end of the connection.
    Raw(Duration, &'static str),
}

const HANG_UP: Reply = Reply::Raw(Duration::ZERO, "");
const IDLE: Reply = Reply::Raw(IDLE_MIN, "");

struct Device {
    target: Target,
    address: SocketAddr,
    asked: Arc<Mutex<Vec<Asked>>>,
}

impl Device {
    /// Where `reply` has none, it subscribes, has motion for each pull, and knows nothing else.
    fn new(reply: impl Fn(&Asked) -> Option<Reply> + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, asked) = (listener.local_addr().unwrap(), Arc::new(Mutex::new(Vec::new())));
        let (log, reply) = (asked.clone(), Arc::new(reply));
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let (log, reply) = (log.clone(), reply.clone());
                std::thread::spawn(move || serve(socket, &log, &*reply));
            }
        });
        let url = |scheme: &str| Url::parse(&format!("{scheme}://{address}/device")).unwrap();
        Self { target: Target { service: url("http"), stream: url("rtsp"), login: None }, address, asked }
    }

    fn subscribe(&self) -> PullPoint<'_> {
        PullPoint::create(&self.target, self.address).unwrap()
    }

    fn asked(&self, name: &str) -> Vec<Asked> {
        self.asked.lock().iter().filter(|asked| asked.name == name).cloned().collect()
    }
}

fn serve(mut socket: TcpStream, log: &Mutex<Vec<Asked>>, reply: &dyn Fn(&Asked) -> Option<Reply>) {
    let mut reader = BufReader::new(&socket);
    let head: Vec<_> =
        reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = String::new();
    reader.take(length.unwrap()).read_to_string(&mut body).unwrap();
    let name =
        Element::parse(body.as_bytes()).unwrap().first("Body").unwrap().children()[0].name().to_owned();
    let before = log.lock().iter().filter(|asked| asked.name == name).count();
    let (port, path) = (socket.local_addr().unwrap().port(), head[0].split(' ').nth(1).unwrap().to_owned());
    let asked = Asked { name: name.clone(), before, port, path, body };
    log.lock().push(asked.clone());
    let usual = || match name.as_str() {
        CREATE => subscription("/pull", 60),
        PULL => Reply::Content(MOTION.to_owned()),
        _ => Reply::Fault("<Reason><Text>not implemented</Text></Reason>"),
    };
    let http =
        |status, xml: String| format!("HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{xml}", xml.len());
    let text = match reply(&asked).unwrap_or_else(usual) {
        Reply::Content(content) => http(200, format!("<{name}Response>{content}</{name}Response>")),
        Reply::Fault(detail) => http(400, format!("<Fault>{detail}</Fault>")),
        Reply::Raw(pause, text) => {
            std::thread::sleep(pause);
            text.to_owned()
        }
    };
    let _ = socket.write_all(text.as_bytes());
}

fn subscription(address: &str, granted_s: u32) -> Reply {
    Reply::Content(format!(
        "<SubscriptionReference><Address>{address}</Address></SubscriptionReference>\
         <CurrentTime>2001-01-01T00:00:00Z</CurrentTime>\
         <TerminationTime>2001-01-01T00:{:02}:{:02}Z</TerminationTime>",
        granted_s / 60,
        granted_s % 60
    ))
}

fn events(pull_point: &mut PullPoint<'_>) -> usize {
    pull_point.pull().unwrap().signals.len()
}

#[test]
fn a_pull_that_ends_without_an_answer_after_a_wait_had_no_events() {
    let ends = ["", "HTTP/1.1 408 X\r\nContent-Length: 0\r\n\r\n", "HTTP/1.1 204 X\r\n\r\n"];
    let device = Device::new(move |asked| {
        ends.get(asked.before).filter(|_| asked.name == PULL).map(|end| Reply::Raw(IDLE_MIN, end))
    });
    let mut pull_point = device.subscribe();
    assert_eq!([(); 4].map(|()| events(&mut pull_point)), [0, 0, 0, 1]);
    assert_eq!((device.asked(CREATE).len(), device.asked(SYNCHRONIZE).len()), (1, 0));
}

#[test]
fn after_one_failed_pull_the_states_are_asked_for_and_the_subscription_goes_on() {
    let cut_off = Reply::Raw(IDLE_MIN, "HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n<Pull");
    for failure in [HANG_UP, cut_off, Reply::Fault("<UnableToGetMessagesFault/>")] {
        let device =
            Device::new(move |asked| (asked.name == PULL && asked.before == 0).then(|| failure.clone()));
        assert_eq!(events(&mut device.subscribe()), 1);
        assert_eq!(device.asked(SYNCHRONIZE)[0].path, "/pull");
    }
}

#[test]
fn a_camera_that_answers_no_pull_is_not_taken_for_a_quiet_one() {
    let device = Device::new(|asked| (asked.name == PULL).then_some(HANG_UP));
    let why = device.subscribe().pull().unwrap_err().to_string();
    assert!(why.contains("closed the connection without an answer"), "{why}");

    for renewal in [HANG_UP, Reply::Fault("<Detail><ResourceUnknownFault/></Detail>")] {
        let device = Device::new(move |asked| match asked.name.as_str() {
            CREATE => Some(subscription("/pull", 2)),
            PULL => Some(IDLE),
            "Renew" => Some(renewal.clone()),
            _ => None,
        });
        let mut pull_point = device.subscribe();
        assert!((0..3).any(|_| pull_point.pull().is_err()));
    }
}

#[test]
fn a_pull_that_outlasts_its_time_is_repeated_and_then_waited_for() {
    let slow = Reply::Raw(Duration::from_millis(1500), "");
    let device = Device::new(move |asked| (asked.name == PULL && asked.before > 0).then(|| slow.clone()));
    let mut pull_point = device.subscribe();
    (pull_point.limits.wait_s, pull_point.patience) = (1, Duration::ZERO);
    assert_eq!([(); 2].map(|()| events(&mut pull_point)), [1, 0]);
    assert_eq!((device.asked(PULL).len(), device.asked(SYNCHRONIZE).len()), (3, 1));
}

#[test]
fn the_limits_that_a_camera_names_are_kept() {
    let limits = "<Detail><PullMessagesFaultResponse><MaxTimeout>PT0H0M1.5S</MaxTimeout>\
                  <MaxMessageLimit>10</MaxMessageLimit></PullMessagesFaultResponse></Detail>";
    let device = Device::new(move |asked| {
        let is_within = asked.body.contains(">PT1S<") && asked.body.contains("<MessageLimit>10<");
        (asked.name == PULL && !is_within).then_some(Reply::Fault(limits))
    });
    let mut pull_point = device.subscribe();
    assert_eq!(([(); 2].map(|()| events(&mut pull_point)), device.asked(PULL).len()), ([1, 1], 3));
}

#[test]
fn an_end_is_asked_for_in_the_form_that_the_camera_takes() {
    for (refused, attempts) in [(">PT60S<", 2), ("<InitialTerminationTime>", 3)] {
        let fault = Reply::Fault("<Detail><UnacceptableInitialTerminationTimeFault/></Detail>");
        let device = Device::new(move |asked| asked.body.contains(refused).then(|| fault.clone()));
        assert_eq!((events(&mut device.subscribe()), device.asked(CREATE).len()), (1, attempts));
    }
    let device = Device::new(|asked| (asked.name == CREATE).then(|| subscription("/pull", 0)));
    assert_eq!(events(&mut device.subscribe()), 1);
    assert!(device.asked("Renew")[0].body.contains("<TerminationTime>2001-01-01T00:01:0"));
}

#[test]
fn a_renewal_that_fails_ends_no_subscription_whose_pulls_are_answered() {
    for failure in [HANG_UP, Reply::Fault("<Detail><ResourceUnknownFault/></Detail>")] {
        let device = Device::new(move |asked| (asked.name == "Renew").then(|| failure.clone()));
        let mut pull_point = device.subscribe();
        assert_eq!(events(&mut pull_point), 1);
        pull_point.lease = Lease::new(Term::Relative, 0, now());
        assert_eq!((events(&mut pull_point), device.asked("Renew").len()), (1, 1));
    }
}

#[test]
fn a_doubled_port_is_read_once_and_each_request_has_an_id_of_its_own() {
    let device = Device::new(|asked| {
        let address = format!("http://127.0.0.1:{0}:{0}/pull?Idx=43", asked.port);
        (asked.name == CREATE).then(|| subscription(&address, 60))
    });
    let mut pull_point = device.subscribe();
    assert_eq!([(); 2].map(|()| events(&mut pull_point)), [1, 1]);
    let pulls = device.asked(PULL);
    let [first, second] = [0, 1].map(|at| Element::parse(pulls[at].body.as_bytes()).unwrap());
    assert_eq!(pulls[0].path, "/pull?Idx=43");
    assert_eq!(first.text("To").unwrap(), format!("http://{}/pull?Idx=43", device.address));
    assert_ne!(first.text("MessageID"), second.text("MessageID"));
}

#[test]
fn a_port_of_its_own_that_is_closed_gives_way_to_the_configured_one() {
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = format!("http://{}/pull", closed.local_addr().unwrap());
    let device = Device::new(move |asked| (asked.name == CREATE).then(|| subscription(&address, 60)));
    assert_eq!(events(&mut device.subscribe()), 1);
}

#[test]
fn an_event_service_is_also_found_in_the_list_of_services() {
    let listed = format!("<Service><Namespace>{}</Namespace><XAddr>/events</XAddr></Service>", soap::EVENTS);
    let device =
        Device::new(move |asked| (asked.name == "GetServices").then(|| Reply::Content(listed.clone())));
    device.subscribe();
    assert_eq!(device.asked(CREATE)[0].path, "/events");
}
