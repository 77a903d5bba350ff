//! Several tasks increment a counter by compare-and-set. Usage: cargo run -p kvcluster --example counter [host:port]

use kvcluster::{Client, Error, Test};

const TASKS: u64 = 10;
const EACH: u64 = 20;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let endpoint = std::env::args().nth(1).unwrap_or_else(|| "127.0.0.1:7400".to_owned());
    let client = Client::connect([endpoint]).await?;
    client.put("counter", "0").await?;

    // Clones share one connection.
    let tasks: Vec<_> = (0..TASKS).map(|_| tokio::spawn(count(client.clone()))).collect();
    for task in tasks {
        task.await.map_err(|error| Error::Invalid { message: error.to_string() })??;
    }
    println!("counted to {}", read(&client).await?.0);
    Ok(())
}

async fn count(client: Client) -> Result<(), Error> {
    for _ in 0..EACH {
        loop {
            let (count, version) = read(&client).await?;
            let next = (count + 1).to_string();
            // The client numbers its writes, so that a retry after a failure does not count twice.
            if client.put_if("counter", next, Test::VersionIs(version)).await?.failure.is_none() {
                break;
            }
        }
    }
    Ok(())
}

async fn read(client: &Client) -> Result<(u64, u64), Error> {
    let found = client.value("counter").await?.unwrap_or_default();
    Ok((String::from_utf8_lossy(&found.value).parse().unwrap_or(0), found.version))
}
