// SPDX-License-Identifier: Apache-2.0
#include "env/cgroup.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "env/volatile_file_system.h"

namespace firn::cgroup_test {
namespace {

std::optional<std::uint64_t> MemoryLimitWith(std::map<std::string, std::string> contents) {
  contents["/proc/self/mountinfo"] =
      "30 24 0:26 / /v2 rw - cgroup2 cgroup2 rw\n"
      "31 24 0:27 /docker/a /v1 rw - cgroup cgroup rw,memory\n"
      "32 24 0:28 / /cpu rw - cgroup cgroup rw,cpu\n";
  contents["/proc/self/cgroup"] = "4:memory:/docker/a\n1:cpu:/\n0::/pod/app\n";
  VolatileFileSystem files;
  for (const auto& [path, content] : contents) {
    const auto file = files.CreateAppendable(path);
    EXPECT_TRUE(file && (*file)->Append(content) && (*file)->Close());
  }
  return CgroupMemoryLimit(files);
}

TEST(CgroupMemoryLimit, IsTheLowestOfAllAncestorsInV2) {
  EXPECT_EQ(MemoryLimitWith({{"/v2/pod/app/memory.max", "max\n"},
                             {"/v2/pod/memory.max", "3000\n"},
                             {"/v2/other/memory.max", "1000\n"}}),
            3000U);
  EXPECT_EQ(
      MemoryLimitWith({{"/v2/pod/app/memory.high", "2000\n"}, {"/v2/pod/memory.max", "3000\n"}}),
      2000U);
}

TEST(CgroupMemoryLimit, IncludesHiddenAncestorsInV1) {
  EXPECT_EQ(MemoryLimitWith({{"/v1/memory.limit_in_bytes", "5000\n"}}), 5000U);
  EXPECT_EQ(
      MemoryLimitWith({{"/v1/memory.limit_in_bytes", "5000\n"},
                       {"/v1/memory.stat", "rss 7\nhierarchical_memory_limit 4000\nswap 1\n"}}),
      4000U);
}

TEST(CgroupMemoryLimit, IgnoresUnlimitedAndMalformedLimits) {
  for (const char* text : {"max\n", "9223372036854771712\n", "", "-1\n", "1G\n"}) {
    EXPECT_EQ(MemoryLimitWith({{"/v2/pod/memory.max", text},
                               {"/v1/memory.limit_in_bytes", text},
                               {"/cpu/memory.limit_in_bytes", "1000\n"}}),
              std::nullopt)
        << text;
  }
}

}  // namespace
}  // namespace firn::cgroup_test
