//! The gateway program against hub nodes and an authority that misbehave. Needs root.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic")]

mod node;
mod shop;

use std::fs;
use std::time::Duration;

use gateway::refusal::RefusalCode::*;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use wire::gateway::{CHALLENGE_BYTES, ListedCard, Nonce, UrlPathHash};
use wire::proto::challenge_answer::Kind::{MachineAnswers, Proof};
use wire::proto::hub_to_gateway::Kind::{CameraList, Challenge, Standing};
use wire::proto::{self, LivenessProof, TunnelKind};
use wire::transport::{self, CertificateSubject, Egress, TransportSettings};
use wire::{SiteId, clock};

use node::{Node, listen, standing};
use shop::{CAMERA, DAY, Shop, in_shop, key, list, shell, site};

const STREAM: &str = "cam-0/main";
const PROBE: &str = "OPTIONS rtsp://cam/ RTSP/1.0";
const SECOND: Duration = Duration::from_secs(1);

fn signed(number: u64, addresses: &[&str]) -> proto::SignedCameraList {
    list(number, addresses).sign(&site(), &key(1), &[])
}

fn hub(shop: &Shop) -> [quinn::Endpoint; 3] {
    [1, 2, 3].map(|number| listen(shop, number, clock::wall() - DAY))
}

async fn accept([one, two, three]: &[quinn::Endpoint; 3]) -> (Node, Node, Node) {
    tokio::join!(Node::accept(one), Node::accept(two), Node::accept(three))
}

async fn ends_within_a_second(video: JoinHandle<()>) {
    timeout(SECOND, video).await.unwrap().unwrap();
}

#[test]
fn only_the_pinned_key_and_its_successors_list_cameras() {
    in_shop("lists", async |shop| {
        let (hub, mut gateway) = (hub(&shop), shop.start_gateway());
        let (mut hostile, mut honest, _third) = accept(&hub).await;
        hostile.deliver(5, signed(5, &[CAMERA])).await;
        let (wider, own) = (list(9, &[CAMERA; 2]), key(66));
        let forged = proto::KeySuccession {
            previous: key(1).public().to_bytes(),
            ..own.sign_succession(&site(), &own.public())
        };
        for (attempt, code) in [
            (signed(4, &[CAMERA; 2]), OldList),
            (signed(5, &[CAMERA; 2]), OldList),
            (wider.sign(&site(), &own, &[]), UntrustedList),
            (wider.sign(&site(), &own, &[forged]), UntrustedList),
            (wider.sign(&SiteId::new("shop-2").unwrap(), &key(1), &[]), UntrustedList),
            (
                proto::SignedCameraList { list: signed(9, &[CAMERA; 2]).list, ..signed(5, &[CAMERA]) },
                UntrustedList,
            ),
        ] {
            hostile.send(CameraList(attempt)).await;
            honest.expect_report(code, "list").await;
        }
        assert_eq!(hostile.refusal_of("cam-1/main").await, Some(NotListed));

        // Two rotations later, the recorder withdraws the camera.
        let video = hostile.watch(STREAM).await;
        let rotations = [1, 2].map(|old| key(old).sign_succession(&site(), &key(old + 1).public()));
        honest.send(CameraList(list(1, &[]).sign(&site(), &key(3), &rotations))).await;
        ends_within_a_second(video).await;
        shop.until_saved(|state| state.pinned_key == key(3).public()).await;
        gateway.kill().await.unwrap();
        let mut gateway = shop.start_gateway();
        let mut hostile = Node::accept(&hub[0]).await;
        hostile.send(CameraList(signed(99, &[CAMERA]))).await;
        hostile.expect_report(UntrustedList, "pinned").await;

        let pin = ["pin", &key(4).public().to_string()];
        assert!(!shop.run(&pin).await, "the running gateway would overwrite it");
        gateway.kill().await.unwrap();
        assert!(shop.run(&pin).await && shop.run(&["check"]).await);
        shop.until_saved(|state| state.pinned_key == key(4).public() && state.list.number == 0).await;
        fs::write(shop.state_dir().join("state.json"), "{").unwrap();
        assert!(!shop.run(&["run"]).await, "it must not start afresh");
    });
}

#[test]
fn nothing_but_cameras_is_reached_even_if_signed() {
    in_shop("reach", async |shop| {
        let (hub, _gateway) = (hub(&shop), shop.start_gateway());
        let (mut hostile, mut honest, _third) = accept(&hub).await;
        let till = shop.udp_socket("192.168.1.200:53");
        let nodes =
            vec![proto::GatewayHubNode { name: "till".into(), addresses: vec!["192.168.1.200:53".into()] }];
        hostile.send(Standing(proto::GatewayStanding { nodes, ..standing(&[]) })).await;
        let forbidden = [
            ("127.0.0.1", "private"),
            ("[::ffff:127.0.0.1]", "private"),
            ("0.0.0.0", "private"),
            ("169.254.169.254", "private"),
            ("203.0.113.7", "private"),
            ("192.168.1.1", "router's"),
            ("192.168.1.30", "own"),
            ("192.168.1.255", "own"),
            ("192.168.1.200", "`camera_networks`"),
            ("10.0.0.5", "behind a router"),
        ];
        hostile.deliver(1, signed(1, &forbidden.map(|(address, _)| address))).await;
        for (index, (_, why)) in forbidden.iter().enumerate() {
            assert_eq!(hostile.refusal_of(&format!("cam-{index}/main")).await, Some(ForbiddenAddress));
            honest.expect_report(ForbiddenAddress, why).await;
        }
        hostile.deliver(2, signed(2, &[CAMERA])).await;
        for (name, kind, code) in
            [("127.0.0.1:22", TunnelKind::Rtsp, ForbiddenRequest), ("cam-0", TunnelKind::Onvif, NotListed)]
        {
            assert_eq!(hostile.open(name, kind).await.err(), Some(code));
            honest.expect_report(code, "").await;
        }
        for (kind, request) in [
            (TunnelKind::Rtsp, "GET /cgi-bin/reboot HTTP/1.1"),
            (TunnelKind::Probe, "DESCRIBE rtsp://cam/live RTSP/1.0"),
        ] {
            assert!(!hostile.open(STREAM, kind).await.unwrap().ask(request).await);
            honest.expect_report(ForbiddenRequest, "only").await;
        }
        shell("ip neighbor replace 192.168.1.1 lladdr 02:00:00:00:00:20 dev lan");
        assert_eq!(
            hostile.refusal_of(STREAM).await,
            Some(ForbiddenAddress),
            "a second address of the router"
        );
        honest.expect_report(ForbiddenAddress, "router's").await;
        shop.lan.inside(|| shell("ip link set lan address 02:00:00:00:00:99")).unwrap();
        shell("ip neighbor flush dev lan");
        assert_eq!(hostile.refusal_of(STREAM).await, Some(WrongMac));
        honest.expect_report(WrongMac, "02:00:00:00:00:99").await;
        assert_eq!(shop.received(), "");
        assert!(timeout(SECOND, till.recv(&mut [0])).await.is_err(), "the till was dialled as a hub node");
    });
}

#[test]
fn a_receiver_report_reaches_the_camera_once_it_plays_but_sound_never_does() {
    in_shop("report", async |shop| {
        let (hub, _gateway) = (hub(&shop), shop.start_gateway());
        let (mut node, mut honest, _third) = accept(&hub).await;
        node.deliver(1, signed(1, &[CAMERA])).await;
        let report = b"$\x01\0\x08\x80\xc9\0\x01NODE";
        let mut early = node.open(STREAM, TunnelKind::Rtsp).await.unwrap();
        early.write(report).await;
        honest.expect_report(ForbiddenRequest, "only requests may").await;
        let mut tunnel = node.open(STREAM, TunnelKind::Rtsp).await.unwrap();
        assert!(tunnel.set_up().await && tunnel.ask("PLAY rtsp://cam/live RTSP/1.0\r\nSession: 7").await);
        tunnel.write(report).await;
        while !shop.received().contains("\x10holdfast-gateway") {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
        tunnel.write(b"$\0\0\x08\x80\0\0\x01talk").await;
        honest.expect_report(ForbiddenRequest, "receiver reports").await;
        assert!(!shop.received().contains("NODE") && !shop.received().contains("talk"));
    });
}

#[test]
fn a_card_is_replayed_only_if_the_gateway_allows_it_and_the_recorder_has_listed_it() {
    in_shop("replay", async |shop| {
        let (hub, mut gateway) = (hub(&shop), shop.start_gateway());
        let mut with_card = list(1, &[CAMERA; 2]);
        let card =
            ListedCard { port: 554, path: UrlPathHash::new(&site(), "/card"), onvif_paths: Vec::new() };
        with_card.streams.values_mut().next().unwrap().card = Some(card);
        let with_card = with_card.sign(&site(), &key(1), &[]);
        let mut node = Node::accept(&hub[0]).await;
        node.deliver(1, with_card.clone()).await;
        for kind in [TunnelKind::Search, TunnelKind::Replay] {
            assert_eq!(node.open(STREAM, kind).await.err(), Some(ForbiddenRequest));
            node.expect_report(ForbiddenRequest, "replay = true").await;
        }
        assert_eq!(shop.received(), "");
        shop.until_saved(|state| state.list.number == 1).await;
        gateway.kill().await.unwrap();

        // As an earlier release has stored the list.
        let file = shop.state_dir().join("state.json");
        let text = fs::read_to_string(&file).unwrap();
        fs::write(&file, text.replace("\"list_has_cards\"", "\"unknown\"").replace("\"card\"", "\"other\""))
            .unwrap();
        shop.allow_replay();
        let _gateway = shop.start_gateway();
        let mut node = Node::accept(&hub[0]).await;
        assert_eq!(node.open(STREAM, TunnelKind::Replay).await.err(), Some(NotListed));
        node.deliver(1, with_card).await;
        assert_eq!(node.open("cam-1/main", TunnelKind::Replay).await.err(), Some(NotListed));
        for (kind, path) in [(TunnelKind::Rtsp, "card"), (TunnelKind::Replay, "live")] {
            let mut tunnel = node.open(STREAM, kind).await.unwrap();
            assert!(!tunnel.ask(&format!("DESCRIBE rtsp://cam/{path} RTSP/1.0")).await);
        }
        let mut tunnel = node.open(STREAM, TunnelKind::Replay).await.unwrap();
        for request in [
            "DESCRIBE rtsp://cam/card RTSP/1.0",
            "SETUP rtsp://cam/card RTSP/1.0\r\nTransport: RTP/AVP/TCP;unicast;interleaved=0-1",
            "PLAY rtsp://cam/card RTSP/1.0\r\nSession: 7\r\nRange: clock=20260101T000000Z-20260101T000100Z",
        ] {
            assert!(tunnel.ask(request).await, "{request}");
        }
        assert!(fs::read_to_string(shop.state_dir().join("access.log")).unwrap().contains("cam-0/main:card"));
    });
}

#[test]
fn revocations_and_the_off_switch_end_video_and_outlast_a_crash() {
    in_shop("revoke", async |shop| {
        let (hub, mut gateway) = (hub(&shop), shop.start_gateway());
        let (stolen, mut second, third) = accept(&hub).await;
        second.deliver(1, signed(1, &[CAMERA])).await;
        let log = shop.state_dir().join("access.log");
        fs::create_dir(&log).unwrap();
        assert!(!stolen.open(STREAM, TunnelKind::Rtsp).await.unwrap().set_up().await, "it can't be logged");
        fs::remove_dir(&log).unwrap();

        let (stolen_video, video) = (stolen.watch(STREAM).await, third.watch(STREAM).await);
        second.send(Standing(standing(&["hub-1"]))).await;
        ends_within_a_second(stolen_video).await;
        assert!(!video.is_finished() && shop.run(&["off"]).await);
        ends_within_a_second(video).await;
        shop.until_saved(|state| state.nodes.authorize("hub-1").is_err()).await;

        // Nobody repeats the list or the revocation.
        gateway.kill().await.unwrap();
        let mut gateway = shop.start_gateway();
        let (stolen, mut third) = tokio::join!(Node::accept(&hub[0]), Node::accept(&hub[2]));
        assert_eq!(third.refusal_of(STREAM).await, Some(SwitchedOff));
        assert!(shop.run(&["on"]).await && shop.run(&["status"]).await);
        third.heartbeat(|heartbeat| !heartbeat.switched_off).await;
        assert_eq!(stolen.refusal_of(STREAM).await, Some(Revoked));
        let video = third.watch(STREAM).await;

        let mut second = Node::accept(&hub[1]).await;
        second
            .send(Standing(proto::GatewayStanding { revocation: "it was sold".into(), ..Default::default() }))
            .await;
        ends_within_a_second(video).await;
        shell(&format!("kill {}", gateway.id().unwrap()));
        assert!(gateway.wait().await.unwrap().success());
        let _gateway = shop.start_gateway();
        assert_eq!(Node::accept(&hub[2]).await.refusal_of(STREAM).await, Some(Revoked));

        let log = fs::read_to_string(log).unwrap();
        let events = log.lines().map(|line| {
            let line: serde_json::Value = line.parse().unwrap();
            assert_eq!(line["stream"], STREAM);
            ["node", "event"].map(|field| line[field].as_str().unwrap()).join(" ")
        });
        assert!(events.eq(["hub-1 started", "hub-3 started", "hub-3 started", "hub-3 stopped"]), "{log}");
    });
}

#[test]
fn certificates_are_checked_by_kind_and_by_the_last_known_time() {
    in_shop("time", async |shop| {
        // The machine's clock is a year behind what the gateway remembers, and two behind the first node.
        let mut state = gateway::state::GatewayState::load(&shop.state_dir()).unwrap();
        state.known_time_us = clock::wall() + 365 * DAY;
        state.save(&shop.state_dir()).unwrap();
        let (newer, expired) =
            (listen(&shop, 1, clock::wall() + 730 * DAY), listen(&shop, 2, clock::wall() - DAY));
        let _gateway = shop.start_gateway();
        let _node = Node::accept(&newer).await;
        let error = expired.accept().await.unwrap().await.unwrap_err();
        assert!(transport::explain(&error).contains("expired"), "{error}");

        let (settings, quic) = (TransportSettings::default(), tokio::runtime::Handle::current().into());
        let client = |config: Option<quinn::ClientConfig>| {
            let mut endpoint =
                transport::bind_site_endpoint(&Egress::default(), &shop.identity, &settings, &quic).unwrap();
            config.into_iter().for_each(|config| endpoint.set_default_client_config(config));
            endpoint
        };
        let of_site = shop.issue(&CertificateSubject::Site(site()), clock::wall() - DAY);
        let node = listen(&shop, 4, clock::wall() - DAY);
        let gateway = transport::Protocol::Gateway { earliest: clock::wall() };
        for impostor in [
            client(None),
            client(Some(
                transport::quic_config(&shop.identity, transport::Protocol::Forwarder, &settings).unwrap(),
            )),
            client(Some(
                transport::quic_config(&shop.identity, transport::Protocol::Node, &settings).unwrap(),
            )),
            transport::bind_client_endpoint(
                &Egress::default(),
                &of_site,
                gateway,
                &TransportSettings::gateway(),
                &quic,
                |_| (),
            )
            .unwrap(),
        ] {
            let _connecting = impostor.connect(node.local_addr().unwrap(), transport::HUB_NAME).unwrap();
            let error = node.accept().await.unwrap().await.unwrap_err();
            assert!(error.to_string().contains("ApplicationVerificationFailure"), "{error}");
        }
    });
}

#[test]
fn only_the_recorders_signature_over_the_nonce_is_relayed() {
    in_shop("witness", async |shop| {
        let (hub, _gateway) = (hub(&shop), shop.start_gateway());
        let mut node = Node::accept(&hub[0]).await;
        node.deliver(1, signed(1, &[])).await;
        let (recorder, nonce) = (shop.udp_socket("192.168.1.10:7444"), Nonce::random());
        let challenge = Challenge(proto::Challenge { nonce: nonce.to_bytes() });
        let proof = |signer, nonce| LivenessProof::sign(&site(), &key(signer), nonce);
        for answer in [proof(2, nonce), proof(1, Nonce::random()), proof(1, nonce)] {
            node.send(challenge.clone()).await;
            let mut datagram = [0; CHALLENGE_BYTES];
            let (_, from) = recorder.recv_from(&mut datagram).await.unwrap();
            assert_eq!(Nonce::from_datagram(&datagram), Some(nonce));
            recorder.send_to(&answer.to_datagram(), from).await.unwrap();
        }
        assert_eq!(node.challenge_answer().await, Proof(proof(1, nonce)));
        drop(recorder);
        node.send(challenge).await;
        assert_eq!(node.challenge_answer().await, MachineAnswers(true));
    });
}

#[test]
fn floods_and_a_thin_uplink_neither_fill_memory_nor_delay_probes() {
    in_shop("thin", async |shop| {
        let (hub, gateway) = (hub(&shop), shop.start_gateway());
        let (greedy, mut standby, _third) = accept(&hub).await;
        standby.deliver(1, signed(1, &[&[CAMERA; 12][..], &["192.168.1.99"]].concat())).await;
        for _ in 0..12 {
            let abandoned = timeout(SECOND / 10, standby.refusal_of("cam-12/main")).await;
            assert_ne!(abandoned, Ok(Some(Limit)), "attempts at a dead camera have piled up");
        }
        for _ in 0..40 {
            assert_eq!(greedy.refusal_of("to-hide/the-rest").await, Some(NotListed));
        }
        for _ in 0..30 {
            standby.expect_report(NotListed, "").await;
        }
        let mut tunnels = Vec::new();
        while let Ok(tunnel) = greedy.open(STREAM, TunnelKind::Probe).await {
            tunnels.push(tunnel);
        }
        standby.expect_report(Limit, "connections").await;
        tunnels[0].ask(&[PROBE; 200].join("\r\nCSeq: 1\r\n\r\n")).await;
        standby.expect_report(Limit, "requests").await;

        let streams: Vec<_> = (0..12).map(|camera| format!("cam-{camera}/main")).collect();
        let videos = futures::future::join_all(streams.iter().map(|stream| standby.watch(stream))).await;
        shell("tc qdisc add dev lo root tbf rate 2mbit burst 16kb latency 50ms");
        for _ in 0..10 {
            standby.heartbeat(|heartbeat| heartbeat.uplink_full).await;
            let probe = async { standby.open("cam-0", TunnelKind::Probe).await.unwrap().ask(PROBE).await };
            // Behind the video, each of its two answers would take four seconds.
            assert_eq!(timeout(3 * SECOND, probe).await, Ok(true));
        }
        let status = fs::read_to_string(format!("/proc/{}/status", gateway.id().unwrap())).unwrap();
        let kilobytes: u32 =
            status.split_whitespace().skip_while(|word| *word != "RssAnon:").nth(1).unwrap().parse().unwrap();
        println!("{kilobytes} kB beside the program's code");
        assert!(kilobytes < 8000);
        videos.iter().for_each(JoinHandle::abort);
        standby.heartbeat(|heartbeat| !heartbeat.uplink_full).await;
    });
}
