// SPDX-License-Identifier: Apache-2.0
#include "env/usable_cpus.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <string>
#include <vector>

#include "base/platform.h"
#include "env/cgroup.h"
#include "env/posix_file_system.h"

namespace firn {
namespace {

constexpr unsigned kNoQuota = UINT_MAX;

unsigned ReadQuota(const Cgroup& cgroup) {
  std::vector<std::string> fields = cgroup.ReadWords(cgroup.is_v2 ? "cpu.max" : "cpu.cfs_quota_us");
  if (!cgroup.is_v2) {
    const std::vector<std::string> period = cgroup.ReadWords("cpu.cfs_period_us");
    fields.insert(fields.end(), period.begin(), period.end());
  }
  if (fields.size() != 2) {
    return kNoQuota;
  }
  const std::uint64_t quota = ParseCgroupLimit(fields[0]);
  const std::uint64_t period = ParseCgroupLimit(fields[1]);
  if (quota == 0 || period == 0) {
    return kNoQuota;
  }
  return static_cast<unsigned>(std::min<std::uint64_t>((quota - 1) / period + 1, kNoQuota));
}

}  // namespace

#if FIRN_LINUX_CALLS
unsigned UsableCpus() {
  const unsigned allowed = AffinityCpus(
      [](std::size_t bytes, cpu_set_t* mask) { return ::sched_getaffinity(0, bytes, mask); });
  return std::min(allowed, CgroupCpuQuota(*PosixFileSystem()).value_or(allowed));
}
#else
unsigned UsableCpus() {
  return static_cast<unsigned>(std::max(1L, ::sysconf(_SC_NPROCESSORS_ONLN)));
}
#endif

#if defined(__linux__)
unsigned AffinityCpus(const std::function<int(std::size_t bytes, cpu_set_t* mask)>& get_affinity) {
  // A cpu_set_t holds 1,024 CPUs. The kernel returns EINVAL if its own mask is larger.
  constexpr std::size_t kSetsMax = 1024;
  for (std::size_t sets = 1; sets <= kSetsMax; sets *= 2) {
    std::vector<cpu_set_t> mask(sets);
    const std::size_t bytes = sets * sizeof(cpu_set_t);
    if (get_affinity(bytes, mask.data()) == 0) {
      return static_cast<unsigned>(std::max(1, CPU_COUNT_S(bytes, mask.data())));
    }
    if (errno != EINVAL) {
      break;
    }
  }
  return 1;
}
#endif

std::optional<unsigned> CgroupCpuQuota(FileSystem& files) {
  unsigned lowest = kNoQuota;
  for (const Cgroup& cgroup : CgroupsOf(files, "cpu")) {
    lowest = std::min(lowest, ReadQuota(cgroup));
  }
  return lowest == kNoQuota ? std::nullopt : std::optional(lowest);
}

}  // namespace firn
