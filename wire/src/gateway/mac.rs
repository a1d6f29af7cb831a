//! MAC addresses, by which recorder and gateway agree that an IP address still belongs to the same device.

use std::net::IpAddr;
use std::{fmt, fs, io};

use serde::{Deserialize, Serialize};

/// The flag of an entry in the ARP table for which the neighbour has answered.
const ARP_COMPLETE: u32 = 0x2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MacAddress(pub [u8; 6]);

impl MacAddress {
    /// Asks the kernel, which knows the IPv4 neighbours that this machine has recently talked to.
    pub fn of_neighbor(address: IpAddr) -> io::Result<Option<Self>> {
        let table = fs::read_to_string("/proc/self/net/arp")?;
        Ok(Self::in_arp_table(&table, address).next())
    }

    /// The entries for `address` in the text of `/proc/net/arp`: at most one for each interface.
    pub fn in_arp_table(table: &str, address: IpAddr) -> impl Iterator<Item = Self> {
        table.lines().filter_map(move |line| {
            let mut columns = line.split_whitespace();
            columns.next().filter(|ip| ip.parse() == Ok(address.to_canonical()))?;
            let flags = u32::from_str_radix(columns.nth(1)?.strip_prefix("0x")?, 16).ok()?;
            Self::parse(columns.next()?).filter(|_| flags & ARP_COMPLETE != 0)
        })
    }

    /// Reads six bytes in hex, with colons or hyphens between them.
    pub fn parse(text: &str) -> Option<Self> {
        let bytes: Option<Vec<_>> =
            text.split([':', '-']).map(|byte| u8::from_str_radix(byte, 16).ok()).collect();
        bytes?.try_into().ok().map(Self)
    }
}

impl fmt::Display for MacAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02x}")).join(":"))
    }
}
