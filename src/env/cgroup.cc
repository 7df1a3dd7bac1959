// SPDX-License-Identifier: Apache-2.0
#include "env/cgroup.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "base/list_items.h"
#include "env/file_system.h"

namespace firn {
namespace {

// A mount of a cgroup hierarchy that may hold the wanted controller.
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

bool ListsController(std::string_view controllers, std::string_view wanted) {
  return std::ranges::count(ListItems(controllers), wanted) != 0;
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
std::optional<CgroupMount> ParseMount(std::string_view line, std::string_view controller) {
  const std::size_t separator = line.find(" - cgroup");
  if (separator == line.npos) {
    return std::nullopt;
  }
  const std::vector<std::string> mount = ListItems(line.substr(0, separator), ' ');
  const std::vector<std::string> source = ListItems(line.substr(separator + 2), ' ');
  const bool is_v2 = source.front() == "cgroup2";
  if (mount.size() < 5 || !(is_v2 || ListsController(source.back(), controller))) {
    return std::nullopt;
  }
  return CgroupMount{is_v2, UnescapePath(mount[3]), UnescapePath(mount[4])};
}

// Finds the process's cgroup among lines of the form "ID:CONTROLLERS:PATH". See cgroups(7).
std::optional<std::string> FindOwnCgroup(std::string_view memberships, bool is_v2,
                                         std::string_view controller) {
  for (const std::string& line : ListItems(memberships, '\n')) {
    const std::size_t begin = line.find(':') + 1;
    const std::size_t end = line.find(':', begin);
    if (end != line.npos &&
        (is_v2 ? end == begin : ListsController(line.substr(begin, end - begin), controller))) {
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

// v1 also reports the limits of ancestors that a container cannot see.
std::vector<std::string> MemoryLimitsOf(const Cgroup& cgroup) {
  std::vector<std::string> limits =
      cgroup.ReadWords(cgroup.is_v2 ? "memory.max" : "memory.limit_in_bytes");
  const std::vector<std::string> more =
      cgroup.ReadWords(cgroup.is_v2 ? "memory.high" : "memory.stat");
  for (std::size_t i = 0; i < more.size(); ++i) {
    if (cgroup.is_v2 || (i > 0 && more[i - 1] == "hierarchical_memory_limit")) {
      limits.push_back(more[i]);
    }
  }
  return limits;
}

}  // namespace

std::vector<std::string> Cgroup::ReadWords(std::string_view name) const {
  std::string content = ReadKernelFile(files, JoinPath(directory, name));
  std::ranges::replace(content, '\n', ' ');
  return ListItems(content, ' ');
}

std::vector<Cgroup> CgroupsOf(FileSystem& files, std::string_view controller) {
  const std::string memberships = ReadKernelFile(files, "/proc/self/cgroup");
  std::vector<Cgroup> cgroups;
  for (const std::string& line : ListItems(ReadKernelFile(files, "/proc/self/mountinfo"), '\n')) {
    const std::optional<CgroupMount> mount = ParseMount(line, controller);
    const auto own = mount ? FindOwnCgroup(memberships, mount->is_v2, controller) : std::nullopt;
    if (!own) {
      continue;
    }
    for (std::string& directory : DirectoriesOf(*mount, *own)) {
      cgroups.push_back({files, std::move(directory), mount->is_v2});
    }
  }
  return cgroups;
}

std::uint64_t ParseCgroupLimit(std::string_view text) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  return std::from_chars(text.data(), end, number).ptr == end ? number : 0;
}

std::optional<std::uint64_t> CgroupMemoryLimit(FileSystem& files) {
  constexpr std::uint64_t kUnlimited = std::uint64_t{1} << 62;  // v1 writes almost 2^63 for none.
  std::uint64_t lowest = kUnlimited;
  for (const Cgroup& cgroup : CgroupsOf(files, "memory")) {
    for (const std::string& text : MemoryLimitsOf(cgroup)) {
      const std::uint64_t limit = ParseCgroupLimit(text);
      lowest = limit == 0 ? lowest : std::min(lowest, limit);
    }
  }
  return lowest == kUnlimited ? std::nullopt : std::optional(lowest);
}

}  // namespace firn
