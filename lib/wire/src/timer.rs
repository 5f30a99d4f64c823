//! A high-resolution timer. Tokio's has millisecond granularity, which is longer than many round trips take.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::time::{Duration, Instant};

use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create, timerfd_settime,
};
use tokio::net::unix::pipe::Receiver;

/// A timerfd registered with the current runtime.
#[derive(Debug)]
pub struct Timer {
    /// Wrapped as a pipe, which lets tokio poll the descriptor without unsafe code.
    expiries: Receiver,
}

impl Timer {
    /// Must be called inside a runtime.
    ///
    /// # Errors
    /// The process has no file descriptor to spare.
    pub fn new() -> io::Result<Self> {
        let fd: OwnedFd = timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC)?;
        Ok(Self { expiries: Receiver::from_owned_fd_unchecked(fd)? })
    }

    /// Waits until this moment. Cancel safe.
    ///
    /// # Errors
    /// The timer cannot be set or read.
    pub async fn until(&self, then: Instant) -> io::Result<()> {
        loop {
            let left = then.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Ok(());
            }
            let none = Timespec { tv_sec: 0, tv_nsec: 0 };
            let value = Itimerspec { it_interval: none, it_value: timespec(left) };
            timerfd_settime(self.expiries.as_fd(), TimerfdTimerFlags::empty(), &value)?;
            self.expiries.readable().await?;
            // Read until `WouldBlock` to clear readiness, or the next wait would return at once. Re-arming the timer
            // has already discarded any unread expiry.
            loop {
                match self.expiries.try_read(&mut [0; 8]) {
                    Ok(_) => {}
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                    Err(error) => return Err(error),
                }
            }
        }
    }
}

fn timespec(time: Duration) -> Timespec {
    Timespec { tv_sec: i64::try_from(time.as_secs()).unwrap_or(i64::MAX), tv_nsec: time.subsec_nanos().into() }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn timer_never_fires_early_and_survives_cancellation() {
        let timer = Timer::new().unwrap();
        let begun = Instant::now();
        let long = timer.until(begun + Duration::from_secs(3_600));
        assert!(tokio::time::timeout(Duration::from_millis(5), long).await.is_err());
        for micros in [0, 1, 300, 2_500] {
            let then = Instant::now() + Duration::from_micros(micros);
            timer.until(then).await.unwrap();
            assert!(Instant::now() >= then);
        }
        timer.until(begun).await.unwrap();
        assert!(begun.elapsed() < Duration::from_secs(3_000));
    }
}
