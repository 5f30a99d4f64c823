//! Whole installations and recoveries, killed after each step. `tests/systemd` repeats them on real hosts.

mod machine;

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::symlink;

use raftbank_tests::process::free_address;
use raftbank_tests::wait::eventually;

use self::machine::Machine;

const GATEWAY: &str = "raftbank-httpd.service";

/// A machine with the members a, b and c, on which alice has 7.
fn cluster_of_three() -> (Machine, String) {
    let machine = Machine::new();
    let relay = free_address().unwrap();
    machine.run(&format!("bankctl cluster new bank a={relay} b={relay} c={relay}"));
    let install = "bankctl cluster install bank/a.bundle bank/b.bundle bank/c.bundle";
    machine.run_despite_kills(install, &["writing the configuration", "creating"], || {});
    eventually("an account", || machine.json("open alice --id open")["error"].is_null());
    eventually("a payment", || machine.json("deposit alice 7 --id first")["error"].is_null());
    (machine, relay.to_string())
}

fn cluster_id(machine: &Machine, options: &str) -> Option<String> {
    let status = machine.command(&format!("bankctl status{options}")).output().unwrap().stdout;
    String::from_utf8(status).unwrap().lines().find_map(|line| line.strip_prefix("cluster  ")).map(str::to_owned)
}

fn entries(machine: &Machine, dir: &str) -> Vec<String> {
    let names = fs::read_dir(machine.path(dir)).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.collect::<BTreeSet<_>>().into_iter().collect()
}

#[test]
#[ignore = "slow, guards a guarantee"]
fn survivor_recovers_under_one_new_identity_although_it_is_killed_after_each_step() {
    let (machine, relay) = cluster_of_three();
    let on_a =
        " --socket run/raftbank/a/raftbankd.sock".replace("run/", &format!("{}/", machine.path("run").display()));
    eventually("a has the payment", || machine.json(&format!("balance alice{on_a}"))["balance"] == "7");
    let old = cluster_id(&machine, &on_a).unwrap();
    machine.run("systemctl stop raftbankd@b.service raftbankd@c.service");
    fs::write(machine.path(&format!("units/{GATEWAY}.masked")), "").unwrap();
    let recover = format!("cluster recover b={relay} c={relay} --lost b,c{on_a}");
    eventually("b and c are missed", || machine.json(&format!("{recover} --dry-run"))["error"].is_null());

    let mut identities = BTreeSet::from([old.clone()]);
    let steps = ["recovering", "stopping", "starting", "setting", "saving the new", "adding b", "adding c", "taking"];
    let report = machine.run_despite_kills(&format!("bankctl {recover}"), &steps, || {
        identities.extend(cluster_id(&machine, &on_a));
        // The operator carries the first bundle away as soon as the second is there.
        if machine.path("c.bundle").exists() && machine.path("b.bundle").exists() {
            fs::rename(machine.path("b.bundle"), machine.path("bank/b.bundle")).unwrap();
        }
    });
    assert_eq!(identities, BTreeSet::from([old, cluster_id(&machine, &on_a).unwrap()]));
    assert_eq!(identities.len(), 2);
    let dirs = entries(&machine, "var/lib/raftbank-a");
    assert!(matches!(&dirs[..], [_, kept] if report.contains(kept)), "{dirs:?}: {report}");
    assert!(report.contains(&format!("{GATEWAY} has failed")), "{report}");
    assert!(!machine.path("var/lib/raftbank-a/a/.staging").exists());

    for bundle in ["bank/b.bundle", "c.bundle"] {
        machine.run_despite_kills(&format!("bankctl cluster install {bundle} --rebuild"), &["creating"], || {});
    }
    machine.run("systemctl stop raftbankd@a.service");
    eventually("b and c serve", || machine.json("balance alice")["balance"] == "7");
    assert_eq!(entries(&machine, "var/lib/raftbank-b").len(), 2, "its old data is kept once");
}

#[test]
#[ignore = "slow, guards a guarantee"]
fn blank_machine_restores_to_an_earlier_point_and_keeps_the_gateway_off() {
    let (old, _) = cluster_of_three();
    let height = old.json("deposit alice 7 --id first")["height"].clone();
    eventually("a mistake", || old.json("deposit alice 1000 --id mistake")["error"].is_null());
    let machine = Machine::new();
    old.run(&format!("bankctl backup {}", machine.path("backup").display()));
    fs::copy(old.path("bank/keys.txt"), machine.path("keys.txt")).unwrap();
    drop(old);

    let relay = free_address().unwrap();
    let recover = format!("cluster recover a={relay} --from-backup backup --keys keys.txt --to {height} --lost a,b,c");
    let mut identities = BTreeSet::new();
    let report =
        machine.run_despite_kills(&format!("bankctl {recover}"), &["recovering", "starting", "taking"], || {
            identities.extend(cluster_id(&machine, ""));
            assert!(!machine.is_active(GATEWAY));
        });
    assert_eq!(identities, BTreeSet::from([cluster_id(&machine, "").unwrap()]));
    assert_eq!(machine.json("balance alice")["balance"], "7");
    assert!(!machine.is_active(GATEWAY) && report.contains("systemctl enable --now raftbank-httpd"), "{report}");
    assert_eq!(machine.json(&recover)["error"]["code"], "has_leader");

    let keeps_gateway_off = |name: &str| {
        machine.run(&format!("bankctl cluster add {name}={relay} --learner"));
        fs::read_to_string(machine.path(&format!("{name}.bundle"))).unwrap().contains("keeps_gateway_off = true")
    };
    assert!(keeps_gateway_off("d"), "a later member would let clients in");
    machine.run(&format!("systemctl enable {GATEWAY}"));
    assert!(!keeps_gateway_off("e"));
}

#[test]
#[ignore = "slow, guards a guarantee"]
fn interrupted_recovery_is_given_up_if_the_old_cluster_returns() {
    let (machine, relay) = cluster_of_three();
    let on_a = format!(" --socket {}", machine.path("run/raftbank/a/raftbankd.sock").display());
    eventually("a has the payment", || machine.json(&format!("balance alice{on_a}"))["balance"] == "7");
    let old = cluster_id(&machine, &on_a);
    machine.run("systemctl stop raftbankd@b.service raftbankd@c.service");
    let recover = format!("cluster recover b={relay} c={relay} --lost b,c{on_a}");
    eventually("b and c are missed", || machine.json(&format!("{recover} --dry-run"))["error"].is_null());
    fs::write(machine.path("units/fatal"), "stop raftbankd@a.service\n").unwrap();
    assert_eq!(machine.command(&format!("bankctl {recover}")).output().unwrap().status.code(), None);
    fs::remove_file(machine.path("units/fatal")).unwrap();

    machine.run("systemctl start raftbankd@b.service raftbankd@c.service");
    eventually("b and c serve", || machine.json("deposit alice 1 --id later")["error"].is_null());
    let refusal = machine.command(&format!("bankctl {recover}")).output().unwrap();
    let said = String::from_utf8(refusal.stderr).unwrap();
    let advice = said.lines().find_map(|line| line.split_once("give up the interrupted recovery: "));
    let (_, advice) = advice.unwrap_or_else(|| panic!("{said}"));
    assert_eq!(refusal.status.code(), Some(2));
    symlink("/bin/sh", machine.path("bin/sh")).unwrap();
    assert!(machine.command("sh -c").arg(advice).status().unwrap().success(), "{advice}");
    eventually("a has caught up", || machine.json(&format!("balance alice{on_a}"))["balance"] == "8");
    assert_eq!(cluster_id(&machine, &on_a), old);
}

/// A machine with the bundle of a cluster of one.
fn before_installation() -> Machine {
    let machine = Machine::new();
    machine.run(&format!("bankctl cluster new bank a={}", free_address().unwrap()));
    machine
}

#[test]
fn unit_that_fails_to_start_says_why_and_the_installation_can_be_repeated() {
    let machine = before_installation();
    let config = machine.path("etc/raftbank/relayd.toml");
    fs::write(&config, format!("mistyped = 1\n{}", fs::read_to_string(&config).unwrap())).unwrap();
    let failure = machine.json("cluster install bank/a.bundle").to_string();
    let (_, cause) = failure.split_once("Its last message: ").unwrap_or_else(|| panic!("{failure}"));
    assert!(cause.contains("mistyped"), "{failure}");

    fs::write(&config, fs::read_to_string(&config).unwrap().replace("mistyped = 1\n", "")).unwrap();
    assert_eq!(machine.json("cluster install bank/a.bundle")["id"], "a");
}

#[test]
#[ignore = "waits for minutes"]
fn extended_installation_waits_as_long_as_systemd_does() {
    let machine = before_installation();
    fs::write(machine.path("units/raftbankd.service.delay"), "200").unwrap();
    assert_eq!(machine.json("cluster install bank/a.bundle")["id"], "a");
}
