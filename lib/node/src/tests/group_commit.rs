//! The group commit window.

use super::*;

fn release(cluster: &mut Cluster) {
    for _ in 0..4 {
        cluster.sync();
    }
}

#[test]
fn window_waits_for_returning_clients_until_it_expires() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let height = |cluster: &Cluster| cluster.node(leader).state().tip().height;
    cluster.stall_syncs(0..3);
    cluster.windows = Some(Vec::new());
    // The first of nine clients gets a block of its own. The window then waits for it to return.
    for number in 0..9 {
        cluster.write(leader, &format!("first-{number}"), credit("alice", 1));
    }
    release(&mut cluster);
    assert_eq!(height(&cluster), 2, "a block of one");
    cluster.write(leader, "first-again", credit("alice", 1));
    release(&mut cluster);
    assert_eq!(height(&cluster), 3, "a block of nine, before the window expires");
    // The next window waits for all nine, and they return.
    for number in 0..9 {
        cluster.write(leader, &format!("second-{number}"), credit("alice", 1));
        release(&mut cluster);
        assert_eq!(height(&cluster), if number < 8 { 3 } else { 4 });
    }
    // Only eight return, so the next block waits until the window expires.
    for number in 0..8 {
        cluster.write(leader, &format!("third-{number}"), credit("alice", 1));
    }
    release(&mut cluster);
    assert_eq!(height(&cluster), 4);
    let (node, window) = cluster.windows.as_mut().unwrap().pop().unwrap();
    cluster.event(node, Event::WindowExpired { window: window - 1 });
    release(&mut cluster);
    assert_eq!(height(&cluster), 4, "that window had already closed");
    cluster.event(node, Event::WindowExpired { window });
    release(&mut cluster);
    assert_eq!(height(&cluster), 5);
    // Only two return. After a second expired window, the next block goes without one.
    cluster.write(leader, "fourth-0", credit("alice", 1));
    cluster.write(leader, "fourth-1", credit("alice", 1));
    let window = cluster.node(leader).open_window().unwrap();
    cluster.event(leader, Event::WindowExpired { window });
    release(&mut cluster);
    assert_eq!((height(&cluster), cluster.node(leader).open_window()), (6, None));
    let token = cluster.write(leader, "fifth", credit("alice", 1));
    release(&mut cluster);
    assert!(is_committed(&cluster.replies[leader][&token]));
    assert_eq!(height(&cluster), 7);
}

#[test]
fn full_block_closes_the_window() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.stall_syncs(0..3);
    cluster.windows = Some(Vec::new());
    // The first of forty clients returns, so the next window waits for all forty.
    for number in 0..40 {
        cluster.write(leader, &format!("first-{number}"), credit("alice", 1));
    }
    release(&mut cluster);
    cluster.write(leader, "second-0", credit("alice", 1));
    release(&mut cluster);
    assert!(cluster.node(leader).open_window().is_some());
    // Twenty return with more than a block of bytes. The block is built at once.
    let tokens: Vec<u64> = (0..20)
        .map(|number| {
            let put = Operation::Put { key: vec![number], value: vec![7; 60_000] };
            cluster.write(leader, &format!("put-{number}"), put)
        })
        .collect();
    release(&mut cluster);
    let answered = tokens.iter().filter(|token| cluster.replies[leader].contains_key(token)).count();
    assert!(answered >= 15, "{answered} of 20");
}
