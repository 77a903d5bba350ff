use std::process::Command;

use crate::cluster::three;

/// Runs an example, and returns what it prints.
fn example(name: &str, endpoint: &str) -> String {
    let program = testing::built(&format!("examples/{name}"));
    let output = Command::new(program).arg(endpoint).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{text}{}", String::from_utf8_lossy(&output.stderr));
    text
}

#[tokio::test]
async fn examples_print_the_expected_lines() {
    let (cluster, _) = three().await;
    let endpoint = cluster.nodes[1].client_address().to_string();
    let quickstart = example("quickstart", &endpoint);
    for line in ["set: true", "fruit/apple = 2", "fruit/plum = 4", "before: Some(b\"1\")", "3 keys removed"] {
        assert!(quickstart.contains(line), "{line}: {quickstart}");
    }
    assert_eq!(example("counter", &endpoint), "counted to 200\n");
    assert_eq!(example("lock", &endpoint), "jobs/1 = done\njobs/2 = done\n");
}
