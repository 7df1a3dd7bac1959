// SPDX-License-Identifier: Apache-2.0
#include "env/usable_cpus.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <map>
#include <string>
#include <thread>

#include "base/platform_testing.h"
#include "env/volatile_file_system.h"

namespace firn {
namespace {

constexpr const char* kMounts = "/proc/self/mountinfo";
constexpr const char* kCgroups = "/proc/self/cgroup";
constexpr const char* kV2Mount = "30 24 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";

std::optional<unsigned> QuotaWith(const std::map<std::string, std::string>& contents) {
  VolatileFileSystem files;
  for (const auto& [path, content] : contents) {
    const auto file = files.CreateAppendable(path);
    EXPECT_TRUE(file && (*file)->Append(content) && (*file)->Close());
  }
  return CgroupCpuQuota(files);
}

std::optional<unsigned> QuotaOfNamespace(const std::string& cpu_max) {
  return QuotaWith({{kMounts, kV2Mount}, {kCgroups, "0::/\n"}, {"/cg/cpu.max", cpu_max}});
}

TEST(CgroupCpuQuota, RoundsUp) {
  EXPECT_EQ(QuotaOfNamespace("1000 100000\n"), 1U);
  EXPECT_EQ(QuotaOfNamespace("200000 100000\n"), 2U);
  EXPECT_EQ(QuotaOfNamespace("200001 100000\n"), 3U);
}

TEST(CgroupCpuQuota, IgnoresUnlimitedAndMalformedQuotas) {
  for (const char* text : {"max 100000\n", "", "\n", "100000", "1 0", "0 1", "-1 100000", "2x 1",
                           "1 1 1", "99999999999999999999999 1", "18446744073709551615 1"}) {
    EXPECT_EQ(QuotaOfNamespace(text), std::nullopt) << text;
  }
}

TEST(CgroupCpuQuota, UsesTheLowestQuotaOfAllAncestors) {
  EXPECT_EQ(QuotaWith({{kMounts, kV2Mount},
                       {kCgroups, "0::/pods/pod:1/app/leaf\n"},
                       {"/cg/pods/cpu.max", "800000 100000\n"},
                       {"/cg/pods/pod:1/cpu.max", "300000 100000\n"},
                       {"/cg/pods/pod:2/cpu.max", "100000 100000\n"},
                       {"/cg/pods/pod:1/app/cpu.max", "500000 100000\n"}}),
            3U);
}

TEST(CgroupCpuQuota, ReadsTheV1ControllerBesideOtherHierarchies) {
  EXPECT_EQ(QuotaWith({{kMounts, std::string(kV2Mount) +
                                     "31 24 0:27 / /set rw - cgroup cgroup rw,cpuset\n"
                                     "32 24 0:28 / /v1 rw - cgroup cgroup rw,cpu,cpuacct\n"},
                       {kCgroups, "3:cpuset:/other\n2:cpu,cpuacct:/a/b\n0::/\n"},
                       {"/set/cpu.cfs_quota_us", "100000\n"},
                       {"/set/cpu.cfs_period_us", "100000\n"},
                       {"/v1/cpu.cfs_quota_us", "-1\n"},
                       {"/v1/cpu.cfs_period_us", "100000\n"},
                       {"/v1/a/cpu.cfs_quota_us", "200000\n"},
                       {"/v1/a/cpu.cfs_period_us", "50000\n"}}),
            4U);
}

TEST(CgroupCpuQuota, FindsAContainerWithoutACgroupNamespace) {
  EXPECT_EQ(QuotaWith({{kMounts, "32 24 0:28 /docker/ab /v1 ro - cgroup cgroup rw,cpu\n"},
                       {kCgroups, "2:cpu:/docker/ab/job\n"},
                       {"/v1/job/cpu.cfs_quota_us", "150000\n"},
                       {"/v1/job/cpu.cfs_period_us", "100000\n"}}),
            2U);
}

TEST(CgroupCpuQuota, IgnoresMountsOfOtherCgroups) {
  EXPECT_EQ(QuotaWith({{kMounts, "30 24 0:26 /docker/a /cg rw - cgroup2 cgroup2 rw\n"},
                       {kCgroups, "0::/docker/ab\n"},
                       {"/cg/cpu.max", "1 1\n"}}),
            std::nullopt);
  EXPECT_EQ(QuotaWith({{kMounts, kV2Mount}, {kCgroups, "0::/../b\n"}, {"/cg/cpu.max", "1 1\n"}}),
            std::nullopt);
}

TEST(CgroupCpuQuota, ReadsLongMountTablesAndEscapedPaths) {
  std::string mounts;
  for (int i = 0; i < 500; ++i) {
    mounts += "22 1 8:1 / /mnt rw - ext4 /dev/sda1 rw\n";
  }
  mounts += "30 24 0:26 / /my\\040cgroups rw - cgroup2 none rw\n";
  EXPECT_EQ(QuotaWith({{kMounts, mounts}, {kCgroups, "0::/\n"}, {"/my cgroups/cpu.max", "5 1\n"}}),
            5U);
}

TEST(CgroupCpuQuota, ToleratesMissingAndMalformedProcFiles) {
  EXPECT_EQ(QuotaWith({}), std::nullopt);
  for (const char* mounts : {"", " - cgroup", "1 2 - cgroup2", "1 2 3 \\ \\04 - cgroup2 x"}) {
    EXPECT_EQ(QuotaWith({{kMounts, mounts}, {kCgroups, "0::/\n"}}), std::nullopt) << mounts;
  }
  for (const char* cgroups : {"", "0", "0:", "1:memory:/"}) {
    EXPECT_EQ(QuotaWith({{kMounts, kV2Mount}, {kCgroups, cgroups}, {"/cg/cpu.max", "1 1"}}),
              std::nullopt)
        << cgroups;
  }
}

TEST(AffinityCpus, CountsBeyond1024Cpus) {
  const auto get_affinity = [](std::size_t bytes, cpu_set_t* mask) {
    if (bytes * 8 < 8192) {
      errno = EINVAL;
      return -1;
    }
    for (std::size_t cpu = 0; cpu < 3000; cpu += 2) {
      CPU_SET_S(cpu, bytes, mask);
    }
    return 0;
  };
  EXPECT_EQ(AffinityCpus(get_affinity), 1500U);
}

TEST(AffinityCpus, IsOneIfTheSystemCallFails) {
  for (const int error : {EPERM, EINVAL}) {
    const auto fail = [error](std::size_t, cpu_set_t*) {
      errno = error;
      return -1;
    };
    EXPECT_EQ(AffinityCpus(fail), 1U);
  }
}

TEST(UsableCpus, FollowsTheAffinityMask) {
  FIRN_SKIP_IF_PORTABLE("has no affinity mask");
  std::thread([] {
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &one);
    ASSERT_EQ(::sched_setaffinity(0, sizeof one, &one), 0);
    EXPECT_EQ(UsableCpus(), 1U);
  }).join();
}

}  // namespace
}  // namespace firn
