//! What each kind of problem means for an operator: its severity, its consequence and the advice.

use super::Severity;
use super::problem_kind::ProblemKind;

impl ProblemKind {
    /// Severity, consequence and advice.
    pub(super) fn assessment(self) -> (Severity, &'static str, &'static str) {
        use Severity::{Critical, Notice, Warning};
        match self {
            Self::NotRecorded => (
                Critical,
                "This camera's footage is missing until it is recorded again.",
                "Check the camera, its password and the site's recorder.",
            ),
            Self::ArchiveStopped => (
                Critical,
                "No new footage is stored on this machine.",
                "Check the disk and make room. The daemon then restarts by itself.",
            ),
            Self::DiskFull => (
                Critical,
                "No new footage is stored once the disk is full.",
                "Add a disk, shorten retention, or release holds.",
            ),
            Self::Unknown => (
                Critical,
                "If the recorder is running, nothing is lost. Otherwise nothing is being recorded.",
                "Check the site's power and network.",
            ),
            Self::WillBeLost => (
                Critical,
                "The site deletes footage of which there is no other copy.",
                "Raise the bandwidth limit, or keep footage longer at the site.",
            ),
            Self::NoMajority => (
                Critical,
                "Sites keep recording, but no standby can take over and nothing can be changed.",
                "Start the other hub nodes, or repair the network between them.",
            ),
            Self::WorkerFailed => {
                (Critical, "The worker's job is not done.", "Read the daemon's log, then restart it.")
            }
            Self::Twins => (
                Critical,
                "The agents keep disconnecting each other.",
                "Stop one of them. If it isn't yours, revoke the site's certificate.",
            ),
            Self::CameraCertificateChanged => (
                Critical,
                "The camera gets no password and isn't recorded, since another device may have taken its address.",
                "If it was reset or replaced, compare the fingerprint with the one on its own web page, and confirm it.",
            ),
            Self::CameraDeviceChanged => (
                Critical,
                "The camera's own view may not be recorded. The other device's footage is filed under its name, and marked.",
                "If the camera has a new address, enter that. If it was replaced, accept the new device.",
            ),
            Self::FramesLost => (
                Critical,
                "The footage has holes, and after each the picture is damaged until the next keyframe.",
                "Remove the cause. `holdfast camera diagnose` prints what a bug report needs.",
            ),
            Self::StreamNotRecorded => (
                Warning,
                "This stream is missing. The camera's main stream is not affected.",
                "Check the stream's address and the camera's session limit.",
            ),
            Self::SiteAway => (
                Warning,
                "Whatever the site's own recorder records stays there until it connects again.",
                "Check the site's recorder and its network.",
            ),
            Self::HubAway => (
                Warning,
                "New footage exists only here until the hub is connected again.",
                "Check the network and the hub.",
            ),
            Self::NoHeartbeat => (
                Warning,
                "The hub can't tell whether the site is recording.",
                "Read the log of the site's agent.",
            ),
            Self::OverQuota => (
                Warning,
                "New footage exists only at the site.",
                "Raise the site's quota, or shorten retention at the hub.",
            ),
            Self::Quarantined => (
                Warning,
                "These recordings are no longer replicated.",
                "Verify both archives, and find out who changed one.",
            ),
            Self::Disk => (
                Warning,
                "Footage on this disk is unavailable here.",
                "Reconnect the disk, or declare it lost so that its footage is copied back.",
            ),
            Self::Damaged => (
                Warning,
                "These segments can't be played until another copy replaces them.",
                "Check the disk, and that site and hub are connected.",
            ),
            Self::IndexDamaged => (
                Warning,
                "Some footage on this machine can't be found until the index is complete again.",
                "Check the disk, and that site and hub are connected.",
            ),
            Self::IndexRebuilt => (
                Notice,
                "The disk may damage more. Gaps and events that only this machine knew may be lost.",
                "Check the disk. This ends after a day, or when you delete the file index-rebuilt in the data folder.",
            ),
            Self::Unconfined => (
                Warning,
                "A bug in that program could expose this machine's keys and footage.",
                "Use the packaged unit, without drop-ins that filter system calls, on a kernel with Landlock.",
            ),
            Self::HoldsNotSafe => (Warning, "The site can't confirm holds.", "Check the site's disk."),
            Self::NodeOutside => (Warning, "This node doesn't vote or run standbys.", "Read the node's log."),
            Self::NewPasswords => (
                Warning,
                "Anyone with the revoked machine may be able to log in to the cameras.",
                "Change the passwords at the cameras and in the site's configuration.",
            ),
            Self::NotProtected => (
                Warning,
                "If the site's recorder fails, this node can't record its cameras.",
                "Allow the cameras' network with `holdfast site allow`, or with camera_networks in the fleet file. If the hub has no route to it, install a gateway at the site with `holdfast gateway add`.",
            ),
            Self::GatewayUnavailable => (
                Warning,
                "If the site's recorder fails, cameras that need this gateway may not be recorded.",
                "Check the gateway's power and network, and run `holdfast-gateway status` there.",
            ),
            Self::GatewayRefused => (
                Warning,
                "A camera may be unprotected, or a hub node asks for more than recording needs.",
                "Read the gateway's access log. Check the device at the camera's address, and the node that asked.",
            ),
            Self::GatewayWithoutProofs => (
                Warning,
                "If the recorder's line fails while the gateway's works, the standby takes over needlessly.",
                "Let the gateway reach UDP port 7445 of the recorder, and check that the recorder stores footage.",
            ),
            Self::GatewayOutdated => (
                Notice,
                "The gateway lacks the fixes of later versions.",
                "Install the current package on it.",
            ),
            Self::SitesOutdated => (
                Notice,
                "These sites lack the fixes and features of later versions.",
                "Send them the current package with `holdfast update`. `holdfast site list --outdated` lists them.",
            ),
            Self::SiteTooOld => (
                Warning,
                "The site gets no settings and no changes of cameras, not even a longer retention or `never`. The hub doesn't collect its audit records.",
                "Install the current package as the message says. The site keeps its recordings, and then gets what waits for it.",
            ),
            Self::NodesOutdated => (
                Notice,
                "These nodes lack the fixes of later versions, and new features may wait for them.",
                "Install the current package on them, one at a time.",
            ),
            Self::StandbyFails => (
                Warning,
                "If the site's recorder fails, this camera is not recorded.",
                "Check that the hub can reach the camera and log in.",
            ),
            Self::CertificateEnds => {
                (Warning, "Connections with an expired certificate are refused.", "Renew the certificate.")
            }
            Self::NoIssuer => (
                Warning,
                "No machine can join, and certificates are not renewed.",
                "Start a node that has an issuer, or run `holdfast node grant-issuer` with the root key.",
            ),
            Self::DeletionSuspended => {
                (Warning, "The hub's disks fill up.", "Check the holds, then resume deletion.")
            }
            Self::RestoreNotReviewed => (
                Warning,
                "Accounts, tokens, links and machines that were removed or revoked shortly before may work again.",
                "Run `holdfast review`, and close what shouldn't be open. Then run `holdfast review --done` as root on a hub node.",
            ),
            Self::StandbyRecords => (
                Notice,
                "Nothing is lost while the standby can reach the camera.",
                "Repair the site's recorder, or give the recording back if it is running.",
            ),
            Self::StandbyHasAuthority => (
                Notice,
                "The standby stays responsible for the site's cameras.",
                "Give the recording back to the site.",
            ),
            Self::RestoreApproval => (
                Notice,
                "The site doesn't get its earlier footage back.",
                "Allow the restore if the new machine is yours.",
            ),
            Self::ClockOff => (
                Notice,
                "Recordings get the hub's time, but may be misdated after a restart without the hub.",
                "Set the site's clock, or enable NTP.",
            ),
            Self::ScrubLate => {
                (Notice, "Damaged footage is found later than configured.", "Raise scrub_days.")
            }
            Self::NodeDown => (
                Warning,
                "Footage on it can't be seen, and the sites that it keeps upload nothing.",
                "Start it, or repair its network. If it is lost for good, run `holdfast node remove --lost`.",
            ),
            Self::MajorityAtRisk => (
                Warning,
                "After one more failure no standby can take over and nothing can be changed.",
                "Bring back the missing nodes, or add some: a hub needs three to survive the loss of one.",
            ),
            Self::NodeNotKnown => (
                Warning,
                "Its problems don't show here, and its footage can't be seen from here.",
                "Ask that node itself.",
            ),
            Self::ArrivalNotKnown => (
                Warning,
                "New footage may exist only at the site.",
                "Ask the site, or the node that keeps its footage.",
            ),
            Self::BacklogGrows => (
                Warning,
                "More and more footage exists only at the site, which will delete it in the end.",
                "Raise the site's bandwidth limit, lower its cameras' bit rates, or send fewer streams live.",
            ),
            Self::VaultFilling => (
                Warning,
                "Once it is full, new footage stays at the sites.",
                "Add a disk, shorten retention, or move sites to another node.",
            ),
            Self::StoreFailing => (
                Warning,
                "Nothing new is acknowledged, so sites keep their footage. Footage that is only in the store may not play.",
                "Remove the cause. Uploads then continue by themselves. If the store is lost for good, see `holdfast store replace`.",
            ),
            Self::StoreBehind => (
                Warning,
                "Footage is acknowledged late, so sites have to keep more of it.",
                "Check the store's speed, its limits on requests, and the network to it.",
            ),
            Self::StoreNotInitialised => (
                Warning,
                "Nothing is uploaded, so a node's footage is lost with its disks.",
                "Once every full node has [store], run `holdfast store init --recovery-key-file FILE`.",
            ),
            Self::NodeWithoutStore => (
                Warning,
                "It acknowledges no footage, and can't play what is only in the store.",
                "Give it the [store] of the other nodes and restart it. If it has that, read its log.",
            ),
            Self::StoreIndexStale => (
                Warning,
                "It may not find footage that other nodes have stored, and takes over no sites.",
                "Check the store's speed, and read the node's log. A new or rebuilt node needs time to read it all.",
            ),
            Self::StoreIndexIncomplete => (
                Warning,
                "A new or rebuilt node would not find some of the stored footage.",
                "Run `holdfast store verify`, which uploads again what a node still knows.",
            ),
            Self::StoreObjectsLost => (
                Critical,
                "Their footage can't be played, unless its site still has it.",
                "Run `holdfast store verify` to list them. Find out what changes the store, such as a lifecycle rule.",
            ),
            Self::StoreBackupFailing => (
                Warning,
                "A hub that is rebuilt from the store would lack the latest holds, accounts and revocations.",
                "Remove the cause. Until then, back up with `holdfast node backup`.",
            ),
            Self::StoreExpiryFailing => (
                Warning,
                "Footage is kept longer than its retention says, and the store grows.",
                "Remove the cause. The store's credentials must allow listing and deleting.",
            ),
            Self::StoreScrubFailing => (
                Warning,
                "Objects that the store loses aren't noticed, and so not repaired while a copy exists.",
                "Remove the cause. `holdfast store verify` shows what can't be checked.",
            ),
            Self::StoreUnprotected => (
                Warning,
                "Whoever takes over a node could destroy stored footage.",
                "Use a bucket with Object Lock, give the hub the rights that the guide lists, and set store.lock_days at every full node.",
            ),
            Self::StoreKeepsDeleted => (
                Warning,
                "Footage is kept longer than its retention says, and is paid for.",
                "Let the hub's credentials list and remove versions. Locked footage goes when its lock ends; store.lock_past_retention accepts that.",
            ),
            Self::StoreLifecycleRule => (
                Warning,
                "The rule ignores holds, and takes away the keys and the index that all footage needs.",
                "Switch the rule off, or limit it to objects that aren't the hub's.",
            ),
            Self::HubDoesNotStore => (
                Warning,
                "The site keeps this footage until its disk is full. After that, the only copy is on one hub node.",
                "Run `holdfast store status` at the hub.",
            ),
            Self::AlertsFailing => (
                Warning,
                "People may not be told about problems.",
                "Remove the cause, then run `holdfast alert test`.",
            ),
            Self::AlertRulesDiffer => (
                Warning,
                "Who is told about a problem depends on which node is running.",
                "Give every node the same [[alert]] sections.",
            ),
            Self::ReportFailing => (
                Notice,
                "The morning report doesn't arrive.",
                "Remove the cause, then run `holdfast alert test`.",
            ),
            Self::RetentionShortens => (
                Warning,
                "The site then deletes its older footage, or records less.",
                "If nobody of yours asked for this, run `holdfast fleet rollback` and read the audit log.",
            ),
            Self::SettingsNotApplied => (
                Notice,
                "The site goes on with other settings than the hub has for it.",
                "Run `holdfast fleet status`, and correct the fleet's file or the site's.",
            ),
            Self::CameraTampered => (
                Warning,
                "The camera is recorded, but doesn't show what it should.",
                "Look at its live picture, then at the camera.",
            ),
            Self::DetectorFails => (
                Warning,
                "Its events are missing from searches and alerts. Recording goes on.",
                "Remove the cause. It is started again by itself.",
            ),
            Self::SentWithoutDetector => (
                Warning,
                "The stream is sent all day instead of around events, which the line may not carry.",
                "Repair its detector, or switch on `motion` for the camera.",
            ),
            Self::ModulesNotProtected => (
                Notice,
                "After a takeover the cameras are recorded, but these modules don't run.",
                "Give the hub's nodes a [[module]] section with the same name.",
            ),
            Self::CardFailing => (
                Warning,
                "If the recorder fails, the gap can't be filled from this card. Recording goes on.",
                "Check the card and the recording schedule on the camera's own page, or set `card = false` for the camera.",
            ),
            Self::PairDoesNotProtect => (
                Warning,
                "If the site's recorder fails, the partner has no copy that fills the gap.",
                "Run `holdfast pair list` at the hub.",
            ),
            Self::OnlyPartnerRecords => (
                Warning,
                "Nothing is lost while the partner records the camera.",
                "Check the site's recorder, and its way to the camera.",
            ),
            Self::MulticastFails => (
                Warning,
                "Each recorder costs the camera a stream of its own, and viewers of the multicast file may see nothing.",
                "Check multicast on the camera's own page and in the switches, or choose another transport.",
            ),
            Self::TooOldForPruning => (
                Warning,
                "These recordings aren't copied between site and hub, so only one of them has their footage.",
                "Update the site's agent and all hub nodes. If the hub has to wait, restart the agent: what it records from then on is sent.",
            ),
            Self::NotSigning => (
                Warning,
                "Recording goes on, but exports of this time prove less about who recorded it. The signature can't be added later.",
                "Repair or replace the key or certificate that the message names, then restart the daemon.",
            ),
            Self::NodeClockOff => (
                Warning,
                "Nothing is deleted too early for one wrong clock, but a second one could cause that.",
                "Set the node's clock, or enable NTP.",
            ),
            Self::ClockInDoubt => (
                Warning,
                "Nothing is deleted for its age, and no hold ends. A hub node may also give no receipts.",
                "Set the clock. If it is correct, run `dc-hub confirm-clock` or `site-agent confirm-clock` on that machine.",
            ),
            Self::DeletionWaits => (
                Critical,
                "What is lost by that can't be brought back.",
                "If this isn't wanted, run `holdfast deletions cancel`, which also works on a node without an account. Then read the audit log.",
            ),
            Self::WaitNotInForce => (
                Warning,
                "One administrator's token can delete footage without that wait.",
                "Start the hub nodes that are down.",
            ),
            Self::DefaultNotInForce => (
                Warning,
                "The hub deletes their footage at another age than its default says.",
                "Run `holdfast retention set --default --days DAYS` with the number that you want.",
            ),
            Self::DomainHasMajority => (
                Warning,
                "If that domain is lost, no standby can take over and nothing can be changed.",
                "Spread the voters so that each domain has fewer than half of them. Two datacenters need a witness in a third place.",
            ),
            Self::HoldSingleCopy => (
                Warning,
                "The held footage is lost if that node's disk is.",
                "Make a case of that time, which the hub keeps on two nodes, or give the hub an object store.",
            ),
            Self::HoldLost => (
                Critical,
                "That footage can't be played or exported. The hold still keeps the rest.",
                "Bring back the site or its disk if you can. Otherwise hold what is left anew, and release this hold.",
            ),
            Self::CaseSingleCopy => (
                Warning,
                "The case and its links are lost if one node's disk is.",
                "Remove the cause. The hub then copies the case by itself.",
            ),
            Self::CaseMissing => (
                Critical,
                "The case can't be downloaded whole, also not through its links.",
                "Bring back the node or the store that has it. If it is lost, export the footage again and delete the case.",
            ),
            Self::SoundNotRecorded => (
                Warning,
                "The pictures are recorded without their sound.",
                "Switch the camera's sound on and choose AAC, Opus or G.711, or set `audio = false` for it.",
            ),
            Self::RecordingUnplayable => (
                Critical,
                "The footage is kept, but players may show nothing or damaged pictures.",
                "Play an export. Restart the camera, or change its encoding. `holdfast camera diagnose` prints what a bug report needs.",
            ),
            Self::LimitReached => (Warning, "The hub turns something away.", "See the reference of limits."),
            Self::PublicCertificate => (
                Warning,
                "Without a valid certificate, whoever opens a link gets an error from the browser.",
                "Give every full node the same [acme], and let port 443 of that name reach them from the internet.",
            ),
            Self::UpdateStopped => (
                Warning,
                "No further site of this update installs it.",
                "Check that the site records. Then update it again, or dismiss this with `holdfast update --cancel ID`.",
            ),
            Self::LineTooThin => (
                Warning,
                "Footage that doesn't fit exists only at the site, until the site deletes it. A takeover records only what fits.",
                "Get a faster line, lower the cameras' bit rates, or accept it with `holdfast site accept-line SITE` at the hub.",
            ),
            Self::SecondLine => (
                Warning,
                "That line may be billed by volume, and if it fails too, the site may be cut off.",
                "Check the first line and its router. The site returns to it by itself.",
            ),
            Self::LineBudgetLow => (
                Warning,
                "Once the budget is used up, no more footage is sent over this line.",
                "Repair the site's other line, limit this one, or raise its budget_gb in the site's configuration.",
            ),
            Self::LineBudgetUsedUp => (
                Warning,
                "While the site has no other line, new footage exists only there. Heartbeats and `holdfast fetch` still work.",
                "Repair the site's other line, or raise this one's budget_gb in the site's configuration and reload it.",
            ),
            Self::NodeOverloaded => (
                Warning,
                "Footage arrives late, and a recorder that loses its power is taken over later than usual.",
                "It passes if many sites have just reconnected. Otherwise give the node more cores, or add a node.",
            ),
            Self::NotEncrypting => (
                Warning,
                "Whoever takes the recorder can watch this footage.",
                "Remove the cause. Encryption then begins by itself.",
            ),
            Self::PlainFootage => (
                Notice,
                "Whoever takes the recorder may be able to watch footage.",
                "Held footage stays plain until its hold ends. Swap should be off, or encrypted.",
            ),
            Self::FootageLocked => (
                Warning,
                "Nothing is lost, but this footage doesn't play at the site.",
                "Connect the site, and run `holdfast encryption status` at the hub. If the recorder is stolen, revoke it.",
            ),
            Self::KeysWithheld => (
                Notice,
                "The site's footage stays locked after a power cut, and it may get no repairs from the hub.",
                "Run `holdfast encryption status` at the hub.",
            ),
            Self::EncryptingForOldKey => (
                Warning,
                "Whoever has the replaced key and takes the recorder can watch new footage too.",
                "Write the hub's recovery_fingerprint under [archive] in the site's site.toml, and reload its agent.",
            ),
            Self::RetentionNotReached => (
                Warning,
                "A site then deletes footage earlier than its retention says, and a hub node takes no more.",
                "Add room, lower the cameras' bit rates, or set a retention that fits. If the days are only a maximum, also set a keep_gb_max that fits.",
            ),
            Self::RecordedOutsideHours => (
                Warning,
                "Footage exists of times at which the camera was meant to be off.",
                "Run `holdfast site settings SITE`, and check the site's clock and time zone, and the versions of partners and nodes. If the footage is wanted, widen the hours. This ends three days after the last such footage.",
            ),
            Self::NoApprover => (
                Warning,
                "Nobody can watch or export these recordings when they are needed.",
                "Name a second person under [approvals] in hub.toml, give her a role at the site, and run `holdfast approval confirm NAME` as root on a node.",
            ),
            Self::ApprovalWaits => (
                Warning,
                "Somebody can't watch or export footage until a second person decides.",
                "An approver finds it under Approvals in the account menu, or with `holdfast approval list`.",
            ),
            Self::WatchTokenUnlimited => (
                Warning,
                "Whoever has this token replays the site's recordings without an approval.",
                "Add `live_only = true` to its [[watch_token]] in the site's own file, and reload.",
            ),
            Self::Other => (Warning, "", ""),
        }
    }
}
