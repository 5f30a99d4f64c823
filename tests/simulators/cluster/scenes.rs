//! Scripted runs for situations that few seeds reach. `tests/simulators/tests/cluster_sim.rs` runs each with both engines.

use raftbank_api::{NodeRequest, Write};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Amount, Engine, LEVEL_MAX, Money, Operation, Request};

use super::event::Event;
use super::pipeline::{Bounds, CONTESTANT};
use super::requests::{account, asset_of, id};
use super::run::{check_final_state, quiesce};
use super::world::World;
use crate::rules::Violation;
use crate::simulators::kernel::Simulation;

/// Returns three nodes that pipeline a block for each request, and their leader.
fn cluster(engine: Engine, checkpoint_ms: u64) -> Result<(World, NodeId), Violation> {
    let mut worlds = (0..100).map(|seed| World::new(engine, seed, 3, false).expect("a new cluster starts"));
    let is_plain = |world: &World| world.spec.level == LEVEL_MAX && world.directed.is_none();
    let mut world = worlds.find(is_plain).expect("many seeds start at the newest level");
    world.archiving = None;
    world.spec.checkpoint_ms = checkpoint_ms;
    world.spec.full_block_requests = 1;
    world.spec.nonces_inline = 4_096;
    world.spec.bounds = Bounds { blocks: 4, bytes: 1 << 20 };
    for node in world.ids() {
        world.machine_mut(node).sync_us = (200, 1_000);
        world.process_gone(node);
        world.start(node)?;
    }
    world.run_for(1_500_000)?;
    let leader = world.leader().expect("a healthy cluster elects a leader");
    Ok((world, leader))
}

/// Credits the account with this number, and runs until the block is proposed.
fn credit(world: &mut World, node: NodeId, number: u64) -> Result<(), Violation> {
    let amount = Money { amount: Amount::new(1).expect("above zero"), asset: asset_of(number) };
    let operation = Operation::Credit { account: account(number), amount, memo: String::new() };
    let request = Request::new(id("scene-", number), operation).expect("within the bounds").encode();
    let request = NodeRequest::from(Write::one(request)).within(3_000);
    let epoch = world.machine(node).epoch;
    world.later(0, Event::Request { node, epoch, client: CONTESTANT, copy: 0, request });
    world.run_for(20_000)
}

/// The run ends before its last block has a checkpoint. The final checks must wait for that checkpoint.
pub fn block_just_before_the_end(engine: Engine) -> Result<(), Violation> {
    let (mut world, leader) = cluster(engine, 4_000)?;
    credit(&mut world, leader, 0)?;
    assert!(!world.all_have_checkpoint(world.observer.blocks() + 1));
    quiesce(&mut world)?;
    check_final_state(&mut world)?;
    Ok(())
}

/// The leader commits a block and exits in the same step. The simulator must still observe that commit.
pub fn leader_exits_while_committing(engine: Engine) -> Result<(), Violation> {
    let (mut world, leader) = cluster(engine, 100)?;
    // Without acknowledgements, two blocks stay in flight and then commit together.
    world.kernel.links.only(|_, to| to != leader);
    credit(&mut world, leader, 0)?;
    credit(&mut world, leader, 1)?;
    let machine = world.machine_mut(leader);
    machine.tainted = true;
    let node = &mut machine.process.as_mut().expect("the leader runs").node;
    assert_eq!(node.blocks_in_flight(), 2);
    node.corrupt_balance_for_tests(&account(1), 7);
    world.kernel.links.heal();
    world.run_for(100_000)?;
    assert_eq!(world.counts.flips_found, 1, "the leader cannot apply the second block");
    assert!(world.blocks.recorded[&id("scene-", 0)].is_claimed, "it has responded to the first");
    Ok(())
}
