//! Runs a program on a pseudo-terminal, which util-linux's `script` provides, and types into it.

use std::io::{Read, Write};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use anyhow::{Context, Result};

use crate::process::Process;
use crate::wait::poll_blocking;

/// A program on a colour terminal.
#[derive(Debug)]
pub struct Terminal {
    script: Process,
    output: Arc<Mutex<Vec<u8>>>,
    reader: JoinHandle<()>,
    /// The bytes that earlier calls of [`Terminal::expect`] have matched or skipped.
    seen: usize,
}

impl Terminal {
    /// Starts the command's program with its arguments, in its directory, in a roomy window.
    pub fn start(command: &Command) -> Result<Self> {
        Self::start_sized(command, 100, 40)
    }

    /// Like [`Terminal::start`], in a window of this size.
    pub fn start_sized(command: &Command, columns: usize, rows: usize) -> Result<Self> {
        let words = [command.get_program()].into_iter().chain(command.get_args());
        let line = words.map(|word| format!("'{}'", word.display())).collect::<Vec<_>>().join(" ");
        let mut script = Command::new("script");
        let line = format!("stty cols {columns} rows {rows}; exec {line}");
        script.args(["--quiet", "--return", "--command", &line, "/dev/null"]);
        script.env("TERM", "xterm").env("SHELL", "/bin/sh").env_remove("NO_COLOR");
        script.current_dir(command.get_current_dir().unwrap_or(".".as_ref()));
        let mut script = Process::spawn(script.stdin(Stdio::piped()).stdout(Stdio::piped()))?;
        let mut stdout = script.stdout.take().context("standard output")?;
        let output = Arc::<Mutex<Vec<u8>>>::default();
        let shared = Arc::clone(&output);
        let reader = std::thread::spawn(move || {
            let mut buffer = [0; 4_096];
            while let Ok(length @ 1..) = stdout.read(&mut buffer) {
                shared.lock().unwrap_or_else(PoisonError::into_inner).extend(&buffer[..length]);
            }
        });
        Ok(Self { script, output, reader, seen: 0 })
    }

    /// Types these keys: `\r` is Enter, and `\x03` Ctrl-C.
    pub fn press(&mut self, keys: &str) -> Result<()> {
        Ok(self.script.stdin.as_mut().context("standard input")?.write_all(keys.as_bytes())?)
    }

    /// Waits until this text appears after the previous one. Escape codes count as text.
    pub fn expect(&mut self, text: &str) -> Result<()> {
        let find = || {
            let output = self.output.lock().unwrap_or_else(PoisonError::into_inner);
            Ok(output[self.seen..].windows(text.len()).position(|window| window == text.as_bytes()))
        };
        let at = poll_blocking(&format!("{text:?} on the terminal"), find).with_context(|| shown(&self.output))?;
        self.seen += at + text.len();
        Ok(())
    }

    /// All that the program has shown so far.
    pub fn shown(&self) -> String {
        shown(&self.output)
    }

    /// Closes the window, which hangs up the terminal.
    pub fn close(self) {
        drop(self.script);
    }

    /// Waits for the program to end. Returns its exit code, or 128 plus its signal, and all that it has shown.
    pub fn finish(mut self) -> Result<(Option<i32>, String)> {
        let ended = poll_blocking("the program's end", || Ok(self.script.try_wait()?));
        let status = ended.with_context(|| shown(&self.output))?;
        self.reader.join().ok().context("the reader has panicked")?;
        Ok((status.code(), shown(&self.output)))
    }
}

fn shown(output: &Mutex<Vec<u8>>) -> String {
    String::from_utf8_lossy(&output.lock().unwrap_or_else(PoisonError::into_inner)).into_owned()
}
