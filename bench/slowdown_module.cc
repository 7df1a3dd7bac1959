// SPDX-License-Identifier: Apache-2.0
//
// The preloaded module of slowdown.h. Each function calls the one that it replaces, and sleeps.
//
// The slow disk serves any number of requests at once, each with a fixed latency and bandwidth. It
// holds tables and blob files; logs and manifests keep their speed. Writes are sent a MiB at a time
// and at each sync. A page is read once per descriptor: a read waits for it, a readahead hint
// does not.
//
// With SLOWDOWN_READS in the environment, the module slows any program, such as the server in
// bench/pods. Then only reads are slow, their size is irrelevant, and a page is evicted after a
// second, as on a machine with far more data than memory.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/uio.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "slowdown.h"

extern "C" {
[[gnu::visibility("default")]] constinit firn::bench::SlowdownState firn_bench_slowdown;
}

namespace firn::bench {
namespace {

using std::chrono::nanoseconds;
using Time = std::chrono::steady_clock::time_point;

constexpr nanoseconds kTimePerByte{100};  // 10 MB/s, for one thread or request.
constexpr nanoseconds kRequestLatency = std::chrono::milliseconds(1);
constexpr std::size_t kWriteRequestBytes = 1 << 20;
constexpr std::size_t kPageBytes = 4096;
constexpr std::chrono::seconds kPageLifetime{1};

bool SlowsOnlyReads() {
  static const bool is_set = std::getenv("SLOWDOWN_READS") != nullptr;
  return is_set;
}

// liblz4 calls its own exported functions, so only the outermost call counts.
thread_local int compress_depth = 0;
// Paid a millisecond at a time, because shorter sleeps are inexact.
thread_local nanoseconds compress_time_owed{0};

int Compress(int bytes, const auto& real) {
  ++compress_depth;
  const int result = real();
  if (--compress_depth == 0 && firn_bench_slowdown.kind == Slowdown::kCompression) {
    compress_time_owed += bytes * kTimePerByte;
    if (compress_time_owed >= std::chrono::milliseconds(1)) {
      std::this_thread::sleep_for(compress_time_owed);
      firn_bench_slowdown.busy_ns += std::exchange(compress_time_owed, {}).count();
    }
  }
  return result;
}

// Returns the time at which the disk has completed a call.
class SlowDisk {
 public:
  Time Read(int descriptor, off_t offset, std::size_t bytes) {
    return WithFile(descriptor, [&](File& file) {
      const auto begin = static_cast<std::size_t>(offset);
      const std::size_t end = (begin + bytes + kPageBytes - 1) / kPageBytes;
      file.pages.resize(std::max(file.pages.size(), end));
      const auto first = file.pages.begin() + static_cast<std::ptrdiff_t>(begin / kPageBytes);
      const auto last = file.pages.begin() + static_cast<std::ptrdiff_t>(end);
      if (SlowsOnlyReads()) {
        const Time evicted = std::chrono::steady_clock::now() - kPageLifetime;
        std::replace_if(first, last, [&](Time arrival) { return arrival < evicted; }, Time());
      }
      if (const auto missing = std::count(first, last, Time()); missing > 0) {
        std::replace(first, last, Time(), Request(static_cast<std::size_t>(missing) * kPageBytes));
      }
      return first == last ? Time() : *std::max_element(first, last);
    });
  }
  // Ignores the part of the range that is beyond the end of the file.
  void Hint(int descriptor, off_t offset, std::size_t bytes) {
    if (struct stat info{}; ::fstat(descriptor, &info) == 0 && offset < info.st_size) {
      Read(descriptor, offset, std::min(bytes, static_cast<std::size_t>(info.st_size - offset)));
    }
  }
  Time Write(int descriptor, std::size_t bytes) {
    if (SlowsOnlyReads()) {
      return {};
    }
    return WithFile(descriptor, [&](File& file) {
      file.unsent += bytes;
      return file.unsent >= kWriteRequestBytes ? Request(std::exchange(file.unsent, 0)) : Time();
    });
  }
  Time Sync(int descriptor) {
    if (SlowsOnlyReads()) {
      return {};
    }
    return WithFile(descriptor, [](File& file) { return Request(std::exchange(file.unsent, 0)); });
  }
  void Close(int descriptor) {
    MutexLock lock(mutex_);
    files_.erase(descriptor);
  }

 private:
  struct File {
    bool is_slow = false;
    std::size_t unsent = 0;
    std::vector<Time> pages;  // When each page arrives, if it was requested.
  };

  static Time Request(std::size_t bytes) {
    const auto charged = static_cast<std::int64_t>(SlowsOnlyReads() ? 0 : bytes);
    const nanoseconds time = kRequestLatency + charged * kTimePerByte;
    firn_bench_slowdown.busy_ns += time.count();
    return std::chrono::steady_clock::now() + time;
  }
  static bool IsSlow(int descriptor) {
    std::error_code ignored;
    const std::filesystem::path extension =
        std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(descriptor), ignored)
            .extension();
    return extension == ".sst" || extension == ".blob";
  }
  Time WithFile(int descriptor, const auto& action) {
    if (firn_bench_slowdown.kind != Slowdown::kDisk && !SlowsOnlyReads()) {
      return {};
    }
    MutexLock lock(mutex_);
    const auto [entry, is_new] = files_.try_emplace(descriptor);
    if (is_new) {
      entry->second.is_slow = IsSlow(descriptor);
    }
    return entry->second.is_slow ? action(entry->second) : Time();
  }

  Mutex mutex_;
  std::unordered_map<int, File> files_ FIRN_GUARDED_BY(mutex_);
};

// Never destroyed, because files are closed until the process ends.
SlowDisk& Disk() {
  static SlowDisk& disk = *new SlowDisk;
  return disk;
}

void Await(Time time) {
  if (time != Time()) {
    std::this_thread::sleep_until(time);
  }
}

// Returns the function that `name` would refer to without this module.
template <typename Function>
Function* Real(Function& /*replacement*/, const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

}  // namespace

#pragma GCC visibility push(default)
// NOLINTBEGIN(readability-function-size): the libraries define these signatures.
int SlowCompress(const char*, char*, int, int, int) asm("LZ4_compress_fast");
int SlowCompressWithState(void*, const char*, char*, int, int,
                          int) asm("LZ4_compress_fast_extState");
int SlowCompressStream(void*, const char*, char*, int, int, int) asm("LZ4_compress_fast_continue");
ssize_t SlowPread(int, void*, std::size_t, off_t) asm("pread");
ssize_t SlowPreadv2(int, const iovec*, int, off_t, int) asm("preadv2");
ssize_t SlowPwrite(int, const void*, std::size_t, off_t) asm("pwrite");
ssize_t SlowWrite(int, const void*, std::size_t) asm("write");
int SlowAdvise(int, off_t, off_t, int) asm("posix_fadvise");
ssize_t SlowReadahead(int, off_t, std::size_t) asm("readahead");
int SlowSync(int) asm("fsync");
int SlowDataSync(int) asm("fdatasync");
int SlowClose(int) asm("close");
// Code that is compiled with _FILE_OFFSET_BITS=64 calls these.
[[gnu::alias("pread")]] decltype(SlowPread) SlowPread64 asm("pread64");
[[gnu::alias("preadv2")]] decltype(SlowPreadv2) SlowPreadv64v2 asm("preadv64v2");
[[gnu::alias("pwrite")]] decltype(SlowPwrite) SlowPwrite64 asm("pwrite64");
[[gnu::alias("posix_fadvise")]] decltype(SlowAdvise) SlowAdvise64 asm("posix_fadvise64");
#pragma GCC visibility pop

int SlowCompress(const char* in, char* out, int bytes, int room, int speed) {
  static const auto real = Real(SlowCompress, "LZ4_compress_fast");
  return Compress(bytes, [&] { return real(in, out, bytes, room, speed); });
}

int SlowCompressWithState(void* state, const char* in, char* out, int bytes, int room, int speed) {
  static const auto real = Real(SlowCompressWithState, "LZ4_compress_fast_extState");
  return Compress(bytes, [&] { return real(state, in, out, bytes, room, speed); });
}

int SlowCompressStream(void* state, const char* in, char* out, int bytes, int room, int speed) {
  static const auto real = Real(SlowCompressStream, "LZ4_compress_fast_continue");
  return Compress(bytes, [&] { return real(state, in, out, bytes, room, speed); });
}

ssize_t SlowPreadv2(int file, const iovec* buffers, int count, off_t offset, int flags) {
  static const auto real = Real(SlowPreadv2, "preadv2");
  std::size_t bytes = 0;
  for (int i = 0; i < count; ++i) {
    bytes += buffers[i].iov_len;
  }
  const Time arrival = offset < 0 ? Time() : Disk().Read(file, offset, bytes);
  if ((flags & RWF_NOWAIT) != 0 && arrival > std::chrono::steady_clock::now()) {
    errno = EAGAIN;
    return -1;
  }
  Await(arrival);
  return real(file, buffers, count, offset, flags);
}
// NOLINTEND(readability-function-size)

ssize_t SlowPread(int file, void* out, std::size_t bytes, off_t offset) {
  static const auto real = Real(SlowPread, "pread");
  const ssize_t count = real(file, out, bytes, offset);
  if (count > 0) {
    Await(Disk().Read(file, offset, static_cast<std::size_t>(count)));
  }
  return count;
}

ssize_t SlowPwrite(int file, const void* in, std::size_t bytes, off_t offset) {
  static const auto real = Real(SlowPwrite, "pwrite");
  Await(Disk().Write(file, bytes));
  return real(file, in, bytes, offset);
}

ssize_t SlowWrite(int file, const void* in, std::size_t bytes) {
  static const auto real = Real(SlowWrite, "write");
  Await(Disk().Write(file, bytes));
  return real(file, in, bytes);
}

int SlowAdvise(int file, off_t offset, off_t bytes, int advice) {
  static const auto real = Real(SlowAdvise, "posix_fadvise");
  if (advice == POSIX_FADV_WILLNEED) {
    Disk().Hint(file, offset, static_cast<std::size_t>(bytes));
  }
  return real(file, offset, bytes, advice);
}

ssize_t SlowReadahead(int file, off_t offset, std::size_t bytes) {
  static const auto real = Real(SlowReadahead, "readahead");
  Disk().Hint(file, offset, bytes);
  return real(file, offset, bytes);
}

int SlowSync(int file) {
  static const auto real = Real(SlowSync, "fsync");
  Await(Disk().Sync(file));
  return real(file);
}

int SlowDataSync(int file) {
  static const auto real = Real(SlowDataSync, "fdatasync");
  Await(Disk().Sync(file));
  return real(file);
}

int SlowClose(int file) {
  static const auto real = Real(SlowClose, "close");
  Disk().Close(file);
  return real(file);
}

}  // namespace firn::bench
