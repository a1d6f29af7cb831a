//! A site finds every hub that `getent hosts` finds. Each case has real resolver files in a mount namespace of its own, and
//! real name servers in the site's network.

use std::net::UdpSocket;
use std::time::Duration;

use anyhow::Context;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, play, site};
use testbed::rig::{Process, programs};

/// Denies every name at once, as a public name server does with a company's.
const DENYING: &str = "127.0.0.52";
const KNOWING: &str = "127.0.0.53";
/// Passes queries on to [`KNOWING`], and so answers later than the others.
const DISTANT: &str = "127.0.0.54";
const DISTANCE: Duration = Duration::from_millis(100);
const SRV: &str = "_holdfast._udp.corp.test";

#[test]
fn the_hub_is_found_as_on_the_rest_of_the_machine() {
    play(&[site("shop-1", Vec::new())], &QUICK, |scene| {
        scene.rig.start_hub()?;
        let config = std::fs::read_to_string(&scene.rig.sites[0].config)?;
        let ip = scene.rig.sites[0].cable.hub_address;
        let line = config
            .lines()
            .find(|line| line.starts_with(&format!("address = \"{ip}:")))
            .context("hub.address")?;
        let port = line.trim_end_matches('"').rsplit(':').next().context("a port")?;
        let records = [
            format!("--host-record=hub.dc.corp.test,{ip}"),
            format!("--srv-host={SRV},hub.dc.corp.test,{port}"),
        ];
        let _servers = [name_server(scene, DENYING, &[])?, name_server(scene, KNOWING, &records)?];
        start_distant_server(scene)?;

        let resolv =
            |servers: &[&str]| servers.iter().map(|ip| format!("nameserver {ip}\n")).collect::<String>();
        let address = |host: &str| format!("address = \"{host}:{port}\"");
        let hosts = format!("{ip} hub.only.test\n");
        for (what, keys, resolv_conf) in [
            (
                "the second name server is quicker to deny it",
                address("hub.dc.corp.test"),
                resolv(&[DISTANT, DENYING]),
            ),
            ("it is only in /etc/hosts, without name servers", address("hub.only.test"), String::new()),
            (
                "it has a dot, and needs a search domain",
                address("hub.dc"),
                resolv(&[KNOWING]) + "search corp.test\n",
            ),
            (
                "the second name server is quicker to deny its SRV record",
                format!("address = \"{SRV}\""),
                resolv(&[DISTANT, DENYING]),
            ),
        ] {
            std::fs::write(&scene.rig.sites[0].config, config.replace(line, &keys))?;
            let nsswitch = "hosts: files dns\n";
            connect(scene, [("resolv.conf", &resolv_conf), ("hosts", &hosts), ("nsswitch.conf", nsswitch)])
                .context(what)?;
        }
        Ok(())
    });
}

fn name_server(scene: &Scene, address: &str, records: &[String]) -> anyhow::Result<Process> {
    let line = format!(
        "dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --pid-file= --bind-interfaces --local=/#/ \
         --listen-address={address}"
    );
    let command: Vec<_> = line.split(' ').map(str::to_owned).chain(records.iter().cloned()).collect();
    let namespace = &scene.rig.sites[0].cable.namespace;
    let mut server = Process::start("dnsmasq", &command, Some(namespace), &scene.file("logs/dns.log"))?;
    server.await_line("started", PATIENCE)?;
    Ok(server)
}

/// It ends when it isn't asked any more.
fn start_distant_server(scene: &Scene) -> anyhow::Result<()> {
    let namespace = std::fs::File::open(format!("/run/netns/{}", scene.rig.sites[0].cable.namespace))?;
    let bind = move || {
        nix::sched::setns(namespace, nix::sched::CloneFlags::CLONE_NEWNET)?;
        anyhow::Ok([UdpSocket::bind((DISTANT, 53))?, UdpSocket::bind((DISTANT, 0))?])
    };
    let [front, back] = std::thread::spawn(bind).join().ok().context("enter the site's network")??;
    [&front, &back].into_iter().try_for_each(|socket| socket.set_read_timeout(Some(PATIENCE)))?;
    std::thread::spawn(move || -> std::io::Result<()> {
        let mut message = [0; 4096];
        loop {
            let (length, client) = front.recv_from(&mut message)?;
            std::thread::sleep(DISTANCE);
            back.send_to(&message[..length], (KNOWING, 53))?;
            let length = back.recv(&mut message)?;
            front.send_to(&message[..length], client)?;
        }
    });
    Ok(())
}

/// Runs the agent with these files in place of those in `/etc`, until it is connected.
fn connect(scene: &Scene, files: [(&str, &str); 3]) -> anyhow::Result<()> {
    let site = &scene.rig.sites[0];
    let mut script = String::new();
    for (name, text) in files {
        std::fs::write(scene.file(name), text)?;
        script += &format!("mount --bind '{}' /etc/{name} && ", scene.file(name).display());
    }
    // An earlier case's answer would hide a failure.
    let _ = std::fs::remove_file(site.archive.join("hub-addresses"));
    script += "exec \"$@\"";
    let mut command = ["unshare", "--mount", "sh", "-c", &script, "sh"].map(str::to_owned).to_vec();
    command.extend(programs::daemon("site-agent", &site.config)?);
    let log = scene.file("logs/shop-1.log");
    let mut agent = Process::start("site-agent", &command, Some(&site.cable.namespace), &log)?;
    agent.await_line("connected to the hub", PATIENCE)?;
    agent.kill()
}
