//! Adding, re-adding and retiring members.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};
use raftbank_api::MemberPart;
use raftbank_ledger::{MemberChange, Operation, Request, RequestId};

use super::{Cluster, name};
use crate::members;
use crate::wait::poll;

impl Cluster {
    /// The nodes that are not retired.
    pub fn members(&self) -> Vec<usize> {
        (0..self.size()).filter(|node| !self.retired.contains(node)).collect()
    }

    /// Adds a new member through node `via`, starts it and waits until it is a voter. Returns its index.
    pub async fn add_member(&mut self, via: usize) -> Result<usize> {
        let node = self.add_machine()?;
        self.admit(node, via).await?;
        self.start_node(node)?;
        self.wait_until_voter(node).await?;
        Ok(node)
    }

    /// Writes the configuration and the key of a further node. Returns its index.
    pub fn add_machine(&mut self) -> Result<usize> {
        let node = self.nodes.len();
        self.nodes.push(None);
        self.write_node_files(node)?;
        Ok(node)
    }

    /// Kills a node that was removed from the membership, and stops waiting for it.
    pub fn retire(&mut self, node: usize) -> Result<()> {
        self.retired.insert(node);
        self.kill_node(node)
    }

    /// Adds a node without a data directory through node `via`, and initializes one from the join file.
    pub async fn admit(&self, node: usize, via: usize) -> Result<()> {
        self.init_with(node, &["--join".as_ref(), self.invite(node, via).await?.as_ref()])
    }

    /// Adds a node through node `via`, and returns its join file.
    pub async fn invite(&self, node: usize, via: usize) -> Result<PathBuf> {
        let name = members::name(node as u64 + 1);
        let key = members::public(node as u64 + 1);
        let change = Operation::Member(MemberChange::Add { name: name.clone(), key, votes: true });
        let request = Request::new(RequestId::parse(&format!("add-{name}"))?, change)?;
        let client = self.node(via);
        poll("the old incarnation to count as down", async || match client.change_members(&request, false).await {
            Ok(_) => Ok(Some(())),
            // The others treat a member that they heard from recently as running.
            Err(error) if error.code == "member_running" => Ok(None),
            Err(error) => Err(error.into()),
        })
        .await?;
        let file = self.node_file(node, "join");
        fs::write(&file, client.invite(name.as_str()).await?)?;
        Ok(file)
    }

    /// Waits until a node reports itself as a voter.
    pub async fn wait_until_voter(&self, node: usize) -> Result<()> {
        let name = name(node);
        let promoted = poll("a promotion to voter", async || {
            let members = self.status(node).await.map(|status| status.members).unwrap_or_default();
            Ok(members.iter().any(|member| member.id == name && member.part == MemberPart::Voter).then_some(()))
        });
        promoted.await.with_context(|| format!("{name} is no voter\n{}", self.logs()))
    }
}
