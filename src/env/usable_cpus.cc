// SPDX-License-Identifier: Apache-2.0
#include "env/usable_cpus.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <climits>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/list_items.h"
#include "env/posix_file_system.h"

namespace firn {
namespace {

constexpr unsigned kNoQuota = UINT_MAX;

// A mount of a cgroup hierarchy that may hold the CPU controller.
struct CgroupMount {
  bool is_v2 = false;
  std::string cgroup;  // The cgroup that is mounted, such as a container's.
  std::string directory;
};

// Returns an empty string on failure. ReadWholeFile does not work here: kernel files have no size.
std::string ReadKernelFile(FileSystem& files, const std::string& path) {
  const auto file = files.OpenReadable(path);
  std::string content;
  std::array<char, 4096> buffer{};
  for (std::size_t count = buffer.size(); file && count == buffer.size();) {
    const auto read = (*file)->Read(content.size(), buffer);
    if (!read) {
      return {};
    }
    count = *read;
    content.append(buffer.data(), count);
  }
  return content;
}

bool ListsCpu(std::string_view controllers) {
  return std::ranges::count(ListItems(controllers), "cpu") != 0;
}

// mountinfo writes a space in a path as \040.
std::string UnescapePath(std::string_view text) {
  constexpr std::size_t kEscapeBytes = 4;
  std::string path;
  while (!text.empty()) {
    unsigned char byte = 0;
    const bool is_escape =
        text.size() >= kEscapeBytes && text[0] == '\\' &&
        std::from_chars(text.data() + 1, text.data() + kEscapeBytes, byte, 8).ptr ==
            text.data() + kEscapeBytes;
    path.push_back(is_escape ? static_cast<char>(byte) : text[0]);
    text.remove_prefix(is_escape ? kEscapeBytes : 1);
  }
  return path;
}

// Parses "ID PARENT DEVICE ROOT DIRECTORY OPTIONS [TAG...] - TYPE SOURCE OPTIONS". See proc(5).
std::optional<CgroupMount> ParseMount(std::string_view line) {
  const std::size_t separator = line.find(" - cgroup");
  if (separator == line.npos) {
    return std::nullopt;
  }
  const std::vector<std::string> mount = ListItems(line.substr(0, separator), ' ');
  const std::vector<std::string> source = ListItems(line.substr(separator + 2), ' ');
  const bool is_v2 = source.front() == "cgroup2";
  if (mount.size() < 5 || !(is_v2 || ListsCpu(source.back()))) {
    return std::nullopt;
  }
  return CgroupMount{is_v2, UnescapePath(mount[3]), UnescapePath(mount[4])};
}

// Finds the process's cgroup among lines of the form "ID:CONTROLLERS:PATH". See cgroups(7).
std::optional<std::string> FindOwnCgroup(std::string_view memberships, bool is_v2) {
  for (const std::string& line : ListItems(memberships, '\n')) {
    const std::size_t begin = line.find(':') + 1;
    const std::size_t end = line.find(':', begin);
    if (end != line.npos && (is_v2 ? end == begin : ListsCpu(line.substr(begin, end - begin)))) {
      return line.substr(end + 1);
    }
  }
  return std::nullopt;
}

// Returns the directories of `cgroup` and its ancestors, or none if it is outside the mount.
std::vector<std::string> DirectoriesOf(const CgroupMount& mount, std::string_view cgroup) {
  const std::vector<std::string> top = ListItems(mount.cgroup, '/');
  const std::vector<std::string> names = ListItems(cgroup, '/');
  auto [unmatched, name] = std::ranges::mismatch(top, names);
  if (unmatched != top.end() || (name != names.end() && *name == "..")) {
    return {};
  }
  std::vector<std::string> directories = {mount.directory};
  for (; name != names.end(); ++name) {
    directories.push_back(JoinPath(directories.back(), *name));
  }
  return directories;
}

// Returns 0 for anything but a number, such as "max" and "-1", which mean no limit.
std::uint64_t ParseMicroseconds(std::string_view text) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  return std::from_chars(text.data(), end, number).ptr == end ? number : 0;
}

unsigned ReadQuota(FileSystem& files, const std::string& directory, bool is_v2) {
  const auto read = [&](const char* name) {
    return ReadKernelFile(files, JoinPath(directory, name));
  };
  const std::vector<std::string> fields = ListItems(
      is_v2 ? read("cpu.max") : read("cpu.cfs_quota_us") + " " + read("cpu.cfs_period_us"), ' ');
  if (fields.size() != 2) {
    return kNoQuota;
  }
  const std::uint64_t quota = ParseMicroseconds(fields[0]);
  const std::uint64_t period = ParseMicroseconds(fields[1]);
  if (quota == 0 || period == 0) {
    return kNoQuota;
  }
  return static_cast<unsigned>(std::min<std::uint64_t>((quota - 1) / period + 1, kNoQuota));
}

}  // namespace

unsigned UsableCpus() {
  const unsigned allowed = AffinityCpus(
      [](std::size_t bytes, cpu_set_t* mask) { return ::sched_getaffinity(0, bytes, mask); });
  return std::min(allowed, CgroupCpuQuota(*PosixFileSystem()).value_or(allowed));
}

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

std::optional<unsigned> CgroupCpuQuota(FileSystem& files) {
  const std::string memberships = ReadKernelFile(files, "/proc/self/cgroup");
  unsigned lowest = kNoQuota;
  for (const std::string& line : ListItems(ReadKernelFile(files, "/proc/self/mountinfo"), '\n')) {
    const std::optional<CgroupMount> mount = ParseMount(line);
    const auto cgroup = mount ? FindOwnCgroup(memberships, mount->is_v2) : std::nullopt;
    if (!cgroup) {
      continue;
    }
    for (const std::string& directory : DirectoriesOf(*mount, *cgroup)) {
      lowest = std::min(lowest, ReadQuota(files, directory, mount->is_v2));
    }
  }
  return lowest == kNoQuota ? std::nullopt : std::optional(lowest);
}

}  // namespace firn
