// SPDX-License-Identifier: Apache-2.0
//
// The number of CPUs that the process may use. Thread-safe.
#pragma once

#include <sched.h>

#include <cstddef>
#include <functional>
#include <optional>

namespace firn {

class FileSystem;

// Returns the smaller of the affinity mask's size and the cgroup quota, at least 1. Every call
// reads both again, because they can change while the process runs. The portable form
// (base/platform.h) returns the number of CPUs that are online.
unsigned UsableCpus();

#if defined(__linux__)
// Returns the size of the mask that `get_affinity` fills in the manner of sched_getaffinity(2), or
// 1 if it fails.
unsigned AffinityCpus(const std::function<int(std::size_t bytes, cpu_set_t* mask)>& get_affinity);
#endif

// Returns the lowest CPU quota of the process's cgroup (v1 or v2) and its visible ancestors,
// rounded up. A missing or malformed file sets no limit.
std::optional<unsigned> CgroupCpuQuota(FileSystem& files);

}  // namespace firn
