//! `tests/bench/grow` with tiny sizes, from the folders to the plots.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use raftbank_tests::binaries::program;
use serde_json::Value;

/// Figures that are drawn over each axis.
const FIGURES: [&str; 5] = ["throughput", "memory", "start", "disk", "written"];

#[test]
#[ignore = "a benchmark of half a minute; `.ci/extended long` runs it"]
fn tiny_banks_are_measured_and_drawn() -> Result<()> {
    let dir = tempfile::tempdir()?;
    // The programs of this build are beside that of the suites.
    program("bankctl")?;
    let programs = Path::new(env!("CARGO_BIN_EXE_raftbank-tests")).parent().context("a folder")?;
    let output = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("bench/grow"))
        .args([
            "--blocks",
            "200,100",
            "--accounts",
            "50,400",
            "--seconds",
            "1",
            "--pairs",
            "1",
            "--starts",
            "1",
            "--from",
        ])
        .arg(programs)
        .arg("--out")
        .arg(dir.path())
        .output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&std::fs::read(dir.path().join("growth.json"))?)?;
    for (axis, sizes) in [("blocks", [(100, 100), (200, 200)]), ("accounts", [(50, 50), (400, 400)])] {
        let points = report[axis].as_array().context("points")?;
        let found: Vec<_> = points.iter().map(|point| (point["blocks"].as_u64(), point["accounts"].as_u64())).collect();
        assert_eq!(found, sizes.map(|(blocks, accounts)| (Some(blocks), Some(accounts))));
        for point in points {
            // All accounts in one block; then one transfer in each.
            let wanted = 2 * point["accounts"].as_u64().unwrap_or(0) + point["blocks"].as_u64().unwrap_or(0) - 1;
            assert_eq!(point["requests"].as_u64(), Some(wanted), "{point}");
            let figures =
                ["/folder_bytes", "/ratio/median", "/start_s/median", "/memory_bytes/2", "/written_per_transfer"];
            for figure in figures {
                ensure!(
                    point.pointer(figure).and_then(Value::as_f64).is_some_and(|value| value > 0.0),
                    "{figure}: {point}"
                );
            }
        }
        for figure in FIGURES {
            well_formed(&dir.path().join(format!("growth-{axis}-{figure}.svg")), 2)?;
        }
    }
    Ok(())
}

#[test]
fn the_plots_in_the_documentation_are_those_of_the_figures_beside_them() -> Result<()> {
    if !raftbank_tests::has_python("drawing the plots") {
        return Ok(());
    }
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/plots");
    let dir = tempfile::tempdir()?;
    draw(&docs.join("growth.json"), dir.path())?;
    let mut drawn = 0;
    for entry in std::fs::read_dir(dir.path())? {
        let entry = entry?;
        let kept = docs.join(entry.file_name());
        ensure!(std::fs::read(entry.path())? == std::fs::read(&kept)?, "draw {} anew", kept.display());
        drawn += 1;
    }
    assert_eq!(drawn, 2 * FIGURES.len());
    Ok(())
}

fn draw(file: &Path, folder: &Path) -> Result<()> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("bench/plot.py");
    let output = Command::new("python3").arg(script).arg(file).arg(folder).output().context("python3")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// A picture that a strict reader takes, with so many points, all of them inside.
fn well_formed(file: &Path, points: usize) -> Result<()> {
    const CHECK: &str = "
import sys, xml.etree.ElementTree as tree
root = tree.parse(sys.argv[1]).getroot()
name = '{http://www.w3.org/2000/svg}'
_, _, width, height = map(float, root.get('viewBox').split())
points = [(float(p.get('cx')), float(p.get('cy'))) for p in root.iter(name + 'circle')]
assert root.tag == name + 'svg', root.tag
assert len(points) == int(sys.argv[2]), points
assert all(0 < x < width and 0 < y < height for x, y in points), points
assert len({x for x, _ in points}) == len(points), points
line = root.find(name + 'polyline').get('points').split()
assert len(line) == len(points), line
";
    let points = points.to_string();
    let output = Command::new("python3").args(["-c", CHECK]).arg(file).arg(points).output().context("python3")?;
    ensure!(output.status.success(), "{}: {}", file.display(), String::from_utf8_lossy(&output.stderr));
    Ok(())
}
