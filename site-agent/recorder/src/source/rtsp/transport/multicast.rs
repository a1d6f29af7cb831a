//! Joins a camera's multicast group.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};

use socket2::{Domain, Socket, Type};
use tokio::net::UdpSocket;

/// A socket that gets what is sent to `group`, on the interface that reaches the camera. Other programs can join too.
/// What it sends leaves by the same interface.
pub(super) fn join(group: SocketAddr, camera: SocketAddr, hops: u8) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(group), Type::DGRAM, None)?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    // Bound to the group's address, since cameras use the same port in different groups.
    match (group.ip(), camera.ip(), own_address_towards(camera)?) {
        (IpAddr::V4(address), IpAddr::V4(camera), IpAddr::V4(own)) => {
            socket.bind(&group.into())?;
            socket.set_multicast_if_v4(&own)?;
            socket.set_multicast_ttl_v4(hops.into())?;
            // Routers forward 232.0.0.0/8 only to those who name the sender (RFC 4607).
            match address.octets()[0] {
                232 => socket.join_ssm_v4(&camera, &address, &own)?,
                _ => socket.join_multicast_v4(&address, &own)?,
            }
        }
        (IpAddr::V6(address), _, own @ IpAddr::V6(_)) => {
            let interface = if_addrs::get_if_addrs()?.into_iter().find(|interface| interface.ip() == own);
            let index = interface.and_then(|interface| interface.index).unwrap_or(0);
            socket.bind(&SocketAddrV6::new(address, group.port(), 0, index).into())?;
            socket.set_multicast_if_v6(index)?;
            socket.set_multicast_hops_v6(hops.into())?;
            socket.join_multicast_v6(&address, index)?;
        }
        _ => return Err(io::Error::other("the group has another IP version than the camera")),
    }
    UdpSocket::from_std(socket.into())
}

/// Asks the routing table. Nothing is sent.
fn own_address_towards(camera: SocketAddr) -> io::Result<IpAddr> {
    let any: IpAddr =
        if camera.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = std::net::UdpSocket::bind((any, 0))?;
    socket.connect(camera)?;
    Ok(socket.local_addr()?.ip())
}
