//! Keys with a TTL, and `kvctl lock`.

use rustix::process::{Pid, kill_process};
use testing::{Cluster, Options, Signal, signal, wait_until};

use crate::{begin, end, kvctl, next_line};

#[tokio::test]
async fn leases_are_shown_and_kept_alive() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    for (ttl, advice) in [("10", "followed by ms"), ("1ms", "at least"), ("25h", "shorter --ttl")] {
        let refused = kvctl(nodes, &["put", "k", "v", "--ttl", ttl]);
        assert!(refused.code == 2 && refused.errors.contains(advice), "{refused:?}");
    }
    assert_eq!(kvctl(nodes, &["keep-alive", "k"]).code, 1);
    kvctl(nodes, &["cas", "k", "v", "--if-absent", "--ttl", "1h"]).success();
    for read in [&["get", "k"][..], &["scan", "--all"], &["keep-alive", "k", "--once"]] {
        assert_eq!(kvctl(nodes, &[read, &["-o", "json"]].concat()).json("ttl_millis"), 3_600_000);
    }

    kvctl(nodes, &["put", "k", "v", "--ttl", "3s"]).success();
    let mut keeping = begin(nodes, &["keep-alive", "k"]);
    assert!(next_line(&mut keeping.stdout).ends_with("renewed for 3s"));
    kvctl(nodes, &["put", "k", "for good"]).success();
    assert_eq!(end(keeping).code, 1);
    assert_eq!(kvctl(nodes, &["keep-alive", "k"]).code, 2);
}

#[tokio::test]
async fn exports_keep_ttls_unless_the_cluster_refuses_them() {
    let slow = Options { flags: vec!["--election-timeout".into(), "2s".into()], ..Options::default() };
    let (from, to) = tokio::join!(Cluster::start(1, Options::default()), Cluster::start(1, slow));
    let folder = tempfile::tempdir().unwrap();
    let export = |name: &str| {
        let path = folder.path().join(name).to_str().unwrap().to_owned();
        kvctl(&from.nodes, &["export", &path]).success();
        path
    };
    kvctl(&from.nodes, &["put", "long", "v", "--ttl", "1h"]).success();
    let accepted = export("accepted");
    kvctl(&from.nodes, &["put", "short", "v", "--ttl", "3900ms"]).success();
    let refused = kvctl(&to.nodes, &["import", &export("refused")]);
    assert!(refused.code == 2 && refused.errors.contains("TTL of 3.9s"), "{refused:?}");
    assert_eq!(kvctl(&to.nodes, &["import", &accepted]).success(), "1 keys\n");
    assert_eq!(kvctl(&to.nodes, &["get", "long", "-o", "json"]).json("ttl_millis"), 3_600_000);
}

#[tokio::test]
async fn commands_take_turns_under_a_lock() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    assert_eq!(kvctl(nodes, &["lock", "l", "--", "no-such-program"]).code, 127);
    assert_eq!(kvctl(nodes, &["lock", "l", "--", "/"]).code, 126);
    let nested = kvctl(nodes, &["lock", "l", "--", env!("CARGO_BIN_EXE_kvctl"), "lock", "l", "--", "true"]);
    assert!(nested.code == 2 && nested.errors.contains("wait for itself"), "{nested:?}");

    let script = "echo $KVCTL_LOCK_KEY $KVCTL_LOCK_TOKEN; exec sleep 60";
    let mut first = begin(nodes, &["lock", "l", "--value", "first", "--", "sh", "-c", script]);
    let told = next_line(&mut first.stdout);
    assert_eq!(kvctl(nodes, &["get", "l", "-o", "json"]).json("version"), told.strip_prefix("l ").unwrap());
    let hasty = kvctl(nodes, &["lock", "l", "--wait", "0s", "--", "echo", "ran"]);
    assert_eq!((hasty.code, hasty.text()), (1, ""));

    let [interrupted, second] = [(); 2].map(|()| {
        let mut waiting = begin(nodes, &["lock", "l", "--", "sh", "-c", "exit 42"]);
        assert!(next_line(&mut waiting.stderr).ends_with("held by \"first\""));
        waiting
    });
    signal(interrupted.id(), Signal::INT);
    assert_eq!(end(interrupted).code, 130);
    signal(first.id(), Signal::TERM);
    assert_eq!((end(first).code, end(second).code), (143, 42));
    assert_eq!(kvctl(nodes, &["get", "l"]).code, 1);
}

#[tokio::test]
async fn a_command_and_its_children_are_killed_if_the_lock_is_lost() {
    let cluster = Cluster::start(1, Options::default()).await;
    let script = "trap '' TERM; (sleep 20; echo survived) & echo running; wait";
    let mut holder = begin(&cluster.nodes, &["lock", "l", "--ttl", "3s", "--", "sh", "-c", script]);
    assert_eq!(next_line(&mut holder.stdout), "running");
    kvctl(&cluster.nodes, &["put", "l", "taken over"]).success();
    let stopped = end(holder);
    assert_eq!((stopped.code, stopped.text()), (4, ""), "{stopped:?}");
    assert_eq!(kvctl(&cluster.nodes, &["get", "l"]).success(), "taken over");
}

#[tokio::test]
async fn a_command_is_killed_if_the_lock_is_lost_while_its_guard_is_paused() {
    let cluster = Cluster::start(1, Options::default()).await;
    let script = "echo $PPID; sleep 20; echo survived";
    let mut holder = begin(&cluster.nodes, &["lock", "l", "--ttl", "3s", "--", "sh", "-c", script]);
    // The guard is no child of this process, so `signal` cannot wait until it has stopped.
    let guard = next_line(&mut holder.stdout);
    kill_process(Pid::from_raw(guard.parse().unwrap()).unwrap(), Signal::STOP).unwrap();
    let is_stopped = || std::fs::read_to_string(format!("/proc/{guard}/stat")).unwrap().contains(") T ");
    wait_until("the guard has stopped", async || is_stopped().then_some(())).await;
    kvctl(&cluster.nodes, &["put", "l", "taken over"]).success();
    wait_until("kvctl has ended", async || holder.try_wait().unwrap()).await;
    let stopped = end(holder);
    assert_eq!((stopped.code, stopped.text()), (4, ""), "{stopped:?}");
}

#[tokio::test]
async fn no_process_of_a_command_outlives_a_holder_that_is_killed_or_paused() {
    let cluster = Cluster::start(1, Options::default()).await;
    let script = "trap '' TERM; setsid sh -c 'echo $0; echo $$; sleep 40; echo survived' $PPID & wait";
    for (name, victim, sent) in
        [("a", "kvctl", Signal::KILL), ("b", "kvctl", Signal::STOP), ("c", "guard", Signal::KILL)]
    {
        let mut holder = begin(&cluster.nodes, &["lock", name, "--ttl", "3s", "--", "sh", "-c", script]);
        let guard = next_line(&mut holder.stdout).parse().unwrap();
        let worker = next_line(&mut holder.stdout);
        signal(if victim == "guard" { guard } else { holder.id() }, sent);
        let next = format!("! grep -qs '^State:.[RS]' /proc/{worker}/status");
        kvctl(&cluster.nodes, &["lock", name, "--", "sh", "-c", &next]).success();
        signal(holder.id(), Signal::CONT);
        let output = holder.wait_with_output().unwrap();
        assert!(!output.status.success() && output.stdout.is_empty(), "{victim} {sent:?}: {output:?}");
    }
}

#[tokio::test]
async fn a_lock_is_held_until_the_children_of_its_command_have_ended() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    // The child runs until its input is closed.
    let script = "exec 3<&0; cat <&3 & exit 42";
    let mut holder = begin(nodes, &["lock", "l", "--", "sh", "-c", script]);
    assert!(next_line(&mut holder.stderr).contains("the lock is held until"));
    assert_eq!(kvctl(nodes, &["lock", "l", "--wait", "0s", "--", "true"]).code, 1);
    assert_eq!(end(holder).code, 42);

    let mut detached =
        begin(nodes, &["lock", "l", "--wait", "0s", "--ignore-children", "--", "sh", "-c", script]);
    let _input = detached.stdin.take();
    assert_eq!(detached.wait().unwrap().code(), Some(42));
    kvctl(nodes, &["lock", "l", "--wait", "0s", "--", "true"]).success();
}
