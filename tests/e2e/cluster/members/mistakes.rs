//! No unforced change stops a cluster that works, whichever member is dead, hung or named by mistake.

use std::fs;

use raftbank_ledger::{MemberChange, Operation, Request, RequestId};
use raftbank_tests::cluster::network::{clear, delay};
use raftbank_tests::cluster::{Cluster, Plan, name};
use raftbank_tests::ctl::{Ctl, eventually};
use raftbank_tests::process::Process;
use raftbank_tests::terminal::Terminal;
use raftbank_tests::wait::until;
use raftbank_tests::{hung_disk, members};

/// A cluster with a standby that works. Returns the leader and the standby too.
async fn with_standby(voters: usize) -> (Cluster, usize, usize) {
    let mut cluster = Cluster::start(Plan::stable(voters)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let ctl = cluster.ctl(leader);
    let standby = cluster.add_machine().unwrap();
    let key = members::public(standby as u64 + 1).to_string();
    let file = cluster.file("standby.join");
    fs::write(&file, ctl.text(&["member", "add", &name(standby), &key, "--learner"]).unwrap()).unwrap();
    let joined = cluster.node_command(standby).unwrap().args(["--init", "--join"]).arg(file).output().unwrap();
    assert!(joined.status.success(), "{joined:?}");
    cluster.start_node(standby).unwrap();
    await_working(&ctl, voters + 1);
    (cluster, leader, standby)
}

fn await_working(ctl: &Ctl, count: usize) {
    eventually(&format!("{count} members to work"), || {
        ctl.json(&["member"]).unwrap()["members"].to_string().matches("\"working\":true").count() == count
    });
}

fn voters(ctl: &Ctl) -> Vec<String> {
    let listed = ctl.json(&["member"]).unwrap();
    let voters = listed["members"].as_array().unwrap().iter().filter(|row| row["role"] == "voter");
    voters.map(|row| row["id"].as_str().unwrap().to_owned()).collect()
}

/// The steps that takeovers have marked as their first, oldest first.
fn changes(ctl: &Ctl) -> Vec<&'static str> {
    let chain = ctl.text(&["blocks", "-o", "jsonl"]).unwrap();
    let mut changes = Vec::new();
    for block in chain.lines() {
        changes.extend(["members-remove-", "members-promote-"].into_iter().filter(|id| block.contains(id)));
    }
    changes
}

#[tokio::test]
async fn voter_with_a_hung_disk_leaves_before_its_successor_votes() {
    if !hung_disk::is_available() {
        return;
    }
    let (cluster, leader, standby) = with_standby(3).await;
    let ctl = cluster.ctl(leader);
    let hung = (leader + 1) % 3;
    // No record has told the leader of it.
    let _disk = hung_disk::hang(cluster.pid(hung).unwrap()).unwrap();
    ctl.text(&["member", "replace", &name(hung), &name(standby)]).unwrap();
    assert_eq!(changes(&ctl), ["members-remove-"], "a takeover marks its first step");
    assert!(voters(&ctl).contains(&name(standby)));
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn standby_with_a_hung_disk_replaces_nobody() {
    if !hung_disk::is_available() {
        return;
    }
    let (mut cluster, leader, standby) = with_standby(3).await;
    let ctl = cluster.ctl(leader);
    let old = (leader + 1) % 3;
    let disk = hung_disk::hang(cluster.pid(standby).unwrap()).unwrap();
    let replace = ["member", "replace", &name(old), &name(standby)];
    assert_eq!(ctl.within("5s").fails(4, &["member", "promote", &name(standby)]).unwrap(), "not_caught_up");
    assert_eq!(ctl.within("2s").fails(4, &replace).unwrap(), "not_caught_up");
    cluster.kill_node(old).unwrap();
    assert_eq!(ctl.within("2s").fails(4, &replace).unwrap(), "not_caught_up");
    assert_eq!(voters(&ctl), ["n1", "n2", "n3"]);
    ctl.json(&["deposit", "a0", "1"]).unwrap();

    drop(disk);
    ctl.text(&replace).unwrap();
    assert!(voters(&ctl).contains(&name(standby)));
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn payments_outlive_a_standby_that_dies_at_the_first_step() {
    let (mut cluster, leader, standby) = with_standby(3).await;
    let ctl = cluster.ctl(leader);
    let dead = (leader + 1) % 3;
    cluster.kill_node(dead).unwrap();
    await_working(&ctl, 3);
    // Each step then takes long enough for the standby to die before the next.
    delay(&cluster, 100).await.unwrap();
    let before = cluster.status(leader).await.unwrap().members_version;
    let replace = ["member", "replace", &name(dead), &name(standby)];
    let command = Process::spawn(&mut ctl.command(&replace).unwrap()).unwrap();
    until("the first step", async || cluster.status(leader).await.filter(|status| status.members_version > before))
        .await;
    cluster.kill_node(standby).unwrap();
    drop(command);
    clear(&cluster).await.unwrap();
    ctl.json(&["deposit", "a0", "1"]).unwrap();

    cluster.start_node(standby).unwrap();
    ctl.text(&replace).unwrap();
    assert_eq!(voters(&ctl), (0..4).filter(|node| *node != dead).map(name).collect::<Vec<_>>());
}

#[tokio::test]
#[ignore = "slow"]
async fn voter_that_must_leave_first_is_not_replaced_through_its_own_node() {
    let (cluster, leader, standby) = with_standby(7).await;
    let old = (leader + 1) % 7;
    let replace = ["member", "replace", &name(old), &name(standby)];
    assert_eq!(cluster.ctl(old).fails(3, &replace).unwrap(), "member_running");
    assert!(voters(&cluster.ctl(leader)).contains(&name(old)));
    cluster.ctl(leader).text(&replace).unwrap();
    assert_eq!(voters(&cluster.ctl(leader)), (0..8).filter(|node| *node != old).map(name).collect::<Vec<_>>());
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn healthy_voter_stays_while_one_of_five_is_dead_and_one_is_hung() {
    if !hung_disk::is_available() {
        return;
    }
    let mut cluster = Cluster::start(Plan::stable(5)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let ctl = cluster.ctl(leader);
    await_working(&ctl, 5);
    cluster.kill_node((leader + 1) % 5).unwrap();
    let _disk = hung_disk::hang(cluster.pid((leader + 2) % 5).unwrap()).unwrap();
    let through_follower = cluster.ctl((leader + 4) % 5);
    let remove = ["member", "remove", &name((leader + 3) % 5), "--yes"];
    assert_eq!(through_follower.fails(3, &remove).unwrap(), "no_majority_left");
    ctl.json(&["deposit", "a0", "1"]).unwrap();
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn interrupted_replacement_of_one_of_four_voters_is_finished_by_repeating_it() {
    for is_dead in [true, false] {
        let (mut cluster, leader, standby) = with_standby(4).await;
        let ctl = cluster.ctl(leader);
        let old = (leader + 1) % 4;
        // The first step, as the command submits it.
        let (change, id) = if is_dead {
            cluster.kill_node(old).unwrap();
            (
                MemberChange::Remove { name: members::name(old as u64 + 1) },
                format!("members-remove-for-5-{}", name(old)),
            )
        } else {
            (MemberChange::Promote { number: 5 }, format!("members-promote-5-for-{}", old + 1))
        };
        let request = Request::new(RequestId::parse(&id).unwrap(), Operation::Member(change)).unwrap();
        cluster.node(leader).change_members(&request, false).await.unwrap();

        ctl.text(&["member", "replace", &name(old), &name(standby)]).unwrap();
        assert_eq!(voters(&ctl), (0..5).filter(|node| *node != old).map(name).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn one_of_two_voters_does_not_replace_the_other() {
    let (cluster, leader, standby) = with_standby(1).await;
    let ctl = cluster.ctl(leader);
    ctl.text(&["member", "promote", &name(standby)]).unwrap();
    let key = members::public(2).to_string();
    for words in [&["member", "replace", "n1", "n2"][..], &["member", "replace", "n1", "n2", &key]] {
        assert_eq!(ctl.fails(3, words).unwrap(), "votes_already");
    }
    assert_eq!(voters(&ctl), ["n1", "n2"]);
}

#[tokio::test]
async fn replacement_by_a_new_member_is_finished_after_that_member_has_become_a_voter() {
    let mut cluster = Cluster::start(Plan::stable(2)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let ctl = cluster.ctl(leader);
    await_working(&ctl, 2);
    let old = name(1 - leader);
    let new = cluster.add_machine().unwrap();
    let key = members::public(new as u64 + 1).to_string();
    // It prints the join file, and then gives up on the member, which does not run yet.
    let interrupted = ctl.within("2s").run(&["member", "replace", &old, &name(new), &key]).unwrap();
    assert_eq!(interrupted.status.code(), Some(4), "{interrupted:?}");
    let file = cluster.file("new.join");
    fs::write(&file, interrupted.stdout).unwrap();
    let joined = cluster.node_command(new).unwrap().args(["--init", "--join"]).arg(file).output().unwrap();
    assert!(joined.status.success(), "{joined:?}");
    cluster.start_node(new).unwrap();
    cluster.wait_until_voter(new).await.unwrap();

    assert_eq!(ctl.fails(3, &["member", "replace", &name(leader), &name(new)]).unwrap(), "votes_already");
    ctl.text(&["member", "replace", &old, &name(new)]).unwrap();
    assert_eq!(voters(&ctl), [name(leader), name(new)]);
}

#[tokio::test]
async fn slip_of_the_name_is_questioned_on_a_terminal_and_refused_in_a_script() {
    let (mut cluster, leader, standby) = with_standby(3).await;
    let ctl = cluster.ctl(leader);
    let healthy = name((leader + 1) % 3);
    let dead = (leader + 2) % 3;
    cluster.kill_node(dead).unwrap();
    await_working(&ctl, 3);
    let warning = format!("{healthy} works, but the voter {} does not", name(dead));
    let replace = ["member", "replace", &healthy, &name(standby)];
    for words in [&replace[..], &["member", "remove", &healthy], &["cluster", "replace", &healthy, "n9=127.0.0.1"]] {
        let mut terminal = Terminal::start(&ctl.command(words).unwrap()).unwrap();
        terminal.expect(&warning).unwrap();
        terminal.expect("[y/N]").unwrap();
        terminal.press("\n").unwrap();
        assert_eq!(terminal.finish().unwrap().0, Some(4), "{words:?}");
        let (exit_code, refusal) = ctl.object(words).unwrap();
        let message = refusal["error"]["message"].as_str().unwrap();
        assert!(exit_code == 4 && message.starts_with(&warning) && message.ends_with("--yes"), "{refusal}");
    }
    assert_eq!(ctl.fails(4, &["member", "promote", &name(standby)]).unwrap(), "not_confirmed");
    assert_eq!(voters(&ctl).len(), 3);
    assert_eq!(ctl.json(&["member"]).unwrap()["members"].as_array().unwrap().len(), 4);

    let confirmed = Terminal::start(&ctl.command(&["member", "remove", &healthy, "--yes"]).unwrap()).unwrap();
    assert_eq!(confirmed.finish().unwrap().0, Some(3), "--yes does not skip the leader's checks");
    ctl.text(&[&replace[..], &["--yes"]].concat()).unwrap();
    assert_eq!(changes(&ctl), ["members-promote-"]);
}
