//! Tells the control log what this node's configuration requires of people: second factors, and approvals.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use access::{AccountCommand, ApprovalCommand, ApprovalRule};
use cluster::NodeContext;
use cluster::config::{HubConfig, RunningConfig};
use decide::NodeId;
use decide::control::ControlState;
use service::workers::Worker;

use super::AccountService;

/// The log must have what this node requires, and nothing that removed nodes have required.
fn correction(state: &ControlState, config: &HubConfig) -> Option<AccountCommand> {
    let (me, is_required) = (config.control.node.0, config.requires_second_factor);
    let is_member = |node: u64| state.nodes().get(&NodeId(node)).is_some_and(|known| !known.removed);
    let (told, rules) = (state.accounts().second_factor_required_by(), state.accounts().approval_rules());
    let set_rule = |node, rule| AccountCommand::Approvals(ApprovalCommand::SetRule { node, rule });
    if is_member(me) && told.contains(&me) != is_required {
        return Some(AccountCommand::RequireSecondFactor { node: me, is_required });
    }
    if is_member(me) && *rules.get(&me).unwrap_or(&ApprovalRule::default()) != config.approvals {
        return Some(set_rule(me, config.approvals.clone()));
    }
    if let Some(node) = told.iter().copied().find(|node| !is_member(*node)) {
        return Some(AccountCommand::RequireSecondFactor { node, is_required: false });
    }
    // An administrator can remove a node, and must not end the need for approvals in that way.
    let is_replaced = rules.keys().any(|node| is_member(*node));
    rules
        .keys()
        .find(|node| is_replaced && !is_member(**node))
        .map(|node| set_rule(*node, ApprovalRule::default()))
}

/// Applies them at once, and again after each reload.
pub fn follow(node: &NodeContext, service: &Arc<AccountService>) {
    let NodeContext { config, workers, .. } = node;
    service.requires_second_factor.store(config.now().requires_second_factor, Ordering::Relaxed);
    workers.keep_running("second factor", (service.clone(), config.clone()), |(service, config), worker| {
        Box::pin(keep_telling(service, config, worker))
    });
}

async fn keep_telling(service: &AccountService, config: &RunningConfig, worker: &Worker) {
    let mut reloads = config.changes();
    loop {
        let config = config.now();
        service.requires_second_factor.store(config.requires_second_factor, Ordering::Relaxed);
        let tell = async {
            let is_due = |state: &ControlState| correction(state, &config).is_some();
            worker.rest_until(service.log.wait_for(is_due)).await;
            let Some(command) = correction(&service.log.state(), &config) else { return };
            let is_rule = matches!(command, AccountCommand::Approvals(_));
            match service.change(command).await {
                Ok(_) => {}
                // Nothing else would say that recordings are open without a second person.
                Err(error) if is_rule => worker.retry(format!("[approvals] is not in force: {error}")),
                Err(error) => worker.postpone(error),
            }
        };
        tokio::select! {
            () = tell => {}
            _ = reloads.changed() => {} // never closed, since `config` is its sender
        }
    }
}
