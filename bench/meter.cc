// SPDX-License-Identifier: Apache-2.0
#include "meter.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <thread>

namespace firn::bench {
namespace {

// Returns true if another thread of this process is running or in disk wait.
bool HasBusyThreads() {
  const std::filesystem::directory_iterator tasks("/proc/self/task");
  return std::any_of(begin(tasks), end(tasks), [](const std::filesystem::path& task) {
    const char state = ReadField(task / "stat", ") ")[0];
    return (state == 'R' || state == 'D') && task.filename() != std::to_string(::gettid());
  });
}

// Excludes the caller, because the cost of polling grows with the engine's number of threads.
double OtherThreadsCpuSeconds() { return OwnCpuSeconds() - ThreadCpuSeconds(); }

}  // namespace

Meter::Meter(const std::string& directory) {
  struct stat info{};
  ::stat(directory.c_str(), &info);
  device_ = "/sys/dev/block/" + std::to_string(major(info.st_dev)) + ":" +
            std::to_string(minor(info.st_dev)) + "/stat";
}

void Meter::Start() {
  ResetPeakRss(::getpid());
  usage_ = ReadUsage(::getpid());
  std::ifstream(device_) >> device_reads_;
  cpu_seconds_ = OwnCpuSeconds();
  start_ = SteadyClock::now();
}

Figures Meter::Read(std::uint64_t operations, std::uint64_t user_bytes,
                    SteadyClock::time_point end) const {
  const double cpu_seconds = OwnCpuSeconds() - cpu_seconds_;
  const double seconds = Seconds(end - start_).count();
  const ProcessUsage usage = ReadUsage(::getpid());
  const double written = usage.written_bytes - usage_.written_bytes;
  Figures figures = {{"operations", operations},
                     {"seconds", seconds},
                     {"written_mib", written / 0x1p20},
                     {"rss_mib", usage.rss_mib},
                     {"rss_peak_mib", usage.rss_peak_mib}};
  if (operations > 0) {
    figures["ops_per_second"] = Divide(operations, seconds);
    figures["us_per_op"] = Divide(seconds * 1e6, operations);
    figures["cpu_us_per_op"] = Divide(cpu_seconds * 1e6, operations);
    figures["read_bytes_per_op"] = Divide(usage.read_bytes - usage_.read_bytes, operations);
    if (double reads = 0; std::ifstream(device_) >> reads) {
      figures["device_reads_per_op"] = Divide(reads - device_reads_, operations);
    }
  }
  if (user_bytes > 0) {
    figures["write_amplification"] = Divide(written, user_bytes);
  }
  return figures;
}

double ThreadCpuSeconds() {
  timespec own{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &own);
  return static_cast<double>(own.tv_sec) + Divide(own.tv_nsec, 1e9);
}

ThreadMeter::ThreadMeter()
    : others_at_start_(OtherThreadsCpuSeconds()), poller_([this](const std::stop_token& stop) {
        while (!stop.stop_requested()) {
          std::this_thread::sleep_for(std::chrono::milliseconds(100));
          Poll();
        }
        poller_seconds_ = ThreadCpuSeconds();
      }) {}

void ThreadMeter::Poll() {
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    const pid_t id = std::stoi(task.path().filename());
    if (double ns = 0;
        id != own_id_ && id != ::gettid() && std::ifstream(task.path() / "schedstat") >> ns) {
      seconds_[id] = ns / 1e9;
    }
  }
}

ThreadMeter::CpuSeconds ThreadMeter::Stop() {
  poller_.request_stop();
  poller_.join();
  double busiest = 0;
  for (const auto& [id, seconds] : seconds_) {
    busiest = std::max(busiest, seconds);
  }
  return {.all = OtherThreadsCpuSeconds() - others_at_start_ - poller_seconds_, .busiest = busiest};
}

std::uint64_t DiskBytes(const std::string& directory) {
  std::uint64_t bytes = 0;
  std::error_code failed;
  for (std::filesystem::recursive_directory_iterator entry(directory, failed), end;
       !failed && entry != end; entry.increment(failed)) {
    struct stat found{};
    if (::stat(entry->path().c_str(), &found) == 0 && S_ISREG(found.st_mode)) {
      bytes += static_cast<std::uint64_t>(found.st_blocks) * 512;
    }
  }
  return bytes;
}

SteadyClock::time_point AwaitSettled(Engine& engine, std::chrono::milliseconds quiet) {
  auto quiet_since = SteadyClock::now();
  double cpu_seconds = OtherThreadsCpuSeconds();
  // Ignore brief activity that only one poll sees, such as a file sync.
  bool was_busy = true;
  while (SteadyClock::now() - quiet_since < quiet) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
    const bool is_busy = engine.IsBusy() || HasBusyThreads();
    if ((is_busy && was_busy) || OtherThreadsCpuSeconds() - cpu_seconds > 0.05) {
      quiet_since = SteadyClock::now();
      cpu_seconds = OtherThreadsCpuSeconds();
    }
    was_busy = is_busy;
  }
  return quiet_since;
}

}  // namespace firn::bench
