// SPDX-License-Identifier: Apache-2.0
//
// firn-bench (`firn bench`) runs each job in a child process and collects the results from a pipe.
#include <mntent.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "report.h"
#include "system.h"

namespace firn::bench {
namespace {

// A cgroup (v1 or v2) that limits memory, including the page cache. Usually needs root.
class MemoryCgroup {
 public:
  MemoryCgroup() = default;
  MemoryCgroup(const MemoryCgroup&) = delete;
  ~MemoryCgroup() { ::rmdir(path_.c_str()); }

  void Create(std::uint64_t limit_bytes) {
    const auto [parent, limit_file] = FindController();
    path_ = parent + "/firn-bench-" + std::to_string(::getpid());
    Require(::mkdir(path_.c_str(), 0755) == 0 && std::ofstream(path_ + limit_file)
                                                     << limit_bytes << std::flush,
            "cannot limit memory: cannot set up " + path_ + "; run as root");
    std::ofstream(path_ + "/memory.swap.max") << 0;  // cgroup v2 only.
  }
  // Moves the calling process into the cgroup, if one was created.
  bool Enter() const {
    return path_.empty() || std::ofstream(path_ + "/cgroup.procs") << 0 << std::flush;
  }

 private:
  static std::pair<std::string, std::string> FindController() {
    const std::unique_ptr<FILE, int (*)(FILE*)> mounts(::setmntent("/proc/mounts", "r"), endmntent);
    while (const mntent* mount = mounts ? ::getmntent(mounts.get()) : nullptr) {
      const std::string type = mount->mnt_type;
      const std::string root = mount->mnt_dir;
      if (type == "cgroup" && ::hasmntopt(mount, "memory") != nullptr) {
        const std::string own = root + ReadField("/proc/self/cgroup", ":memory:");
        return {::access(own.c_str(), W_OK) == 0 ? own : root, "/memory.limit_in_bytes"};
      }
      if (type == "cgroup2" &&
          ReadFile(root + "/cgroup.controllers").find("memory") != std::string::npos) {
        std::ofstream(root + "/cgroup.subtree_control") << "+memory";  // Usually already enabled.
        return {root, "/memory.max"};
      }
    }
    throw std::runtime_error("cannot limit memory: no cgroup memory controller is mounted");
  }

  std::string path_;
};

// The child dies with this process, and has its own process group so that it does not see Ctrl-C.
pid_t Spawn(Strings command, int output = STDOUT_FILENO, const MemoryCgroup& cgroup = {}) {
  const pid_t child = ::fork();
  Require(child >= 0, "cannot fork");
  if (child == 0) {
    ::setpgid(0, 0);
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::dup2(output, STDOUT_FILENO) >= 0 && cgroup.Enter()) {
      Exec(std::move(command));
    }
    ::_exit(127);
  }
  return child;
}

bool AwaitSuccess(pid_t child) {
  int status = 0;
  return ::waitpid(child, &status, 0) == child && status == 0;
}

// Updates one line in place on a terminal; otherwise prints a line every ten seconds.
void ShowProgress(const std::string& label, const std::string& row) {
  static const auto start = SteadyClock::now();
  static int shown = 0;
  const bool terminal = ::isatty(STDERR_FILENO) == 1;
  if (const int now = static_cast<int>(SecondsSince(start)); now >= shown + (terminal ? 1 : 10)) {
    shown = now;
    std::fprintf(stderr, "%s%3d:%02d  %s: %s%s", terminal ? "\r\033[K" : "", now / 60, now % 60,
                 label.c_str(), row.c_str(), terminal ? "" : "\n");
  }
}

void RunChild(const Strings& command, const MemoryCgroup& cgroup, const std::string& label,
              Report& report) {
  int ends[2];
  Require(::pipe2(ends, O_CLOEXEC) == 0, "cannot create a pipe");
  const posix::Descriptor input(ends[0]);
  const pid_t child = Spawn(command, posix::Descriptor(ends[1]).get(), cgroup);
  std::string row = "startup";
  std::string text;
  bool malformed = false;
  for (ssize_t count = 1; count > 0 && !interrupted;) {
    if (pollfd event{input.get(), POLLIN, 0}; ::poll(&event, 1, 500) > 0) {
      char buffer[4096];
      count = ::read(input.get(), buffer, sizeof buffer);
      text.append(buffer, buffer + std::max<ssize_t>(count, 0));
    }
    for (std::size_t end; (end = text.find('\n')) != std::string::npos; text.erase(0, end + 1)) {
      const auto line = nlohmann::json::parse(text.substr(0, end), nullptr, false);
      if (line.contains("begin")) {
        row = line.at("begin");
      } else if (line.contains("row")) {
        report.AddRun(line);
      } else {
        Log("firn bench: unexpected output: " + text.substr(0, end));
        malformed = true;
      }
    }
    ShowProgress(label, row);
  }
  if (interrupted) {
    ::kill(child, SIGKILL);
  }
  Require((AwaitSuccess(child) && !malformed) || interrupted, label + " failed in " + row);
}

void WriteHtml(const Report& report, const std::string& scratch, const std::string& path) {
  WriteFile(scratch + "/report.json", report.Json());
  const Strings command = {"python3", SiblingProgram("firn-bench-plot.py"),
                           scratch + "/report.json", path};
  Require(AwaitSuccess(Spawn(command)),
          "cannot write the --html report; check the path and install matplotlib");
}

int Main(const Strings& arguments) {
  const std::optional<BenchOptions> options = ParseBenchOptions(arguments);
  if (!options) {
    return 0;
  }
  const std::vector<Job> jobs = PlanJobs(*options);
  if (options->job >= 0) {
    const Job& job = jobs.at(static_cast<std::size_t>(options->job));
    if (job.family->slowdown != Slowdown::kNone) {
      PreloadSlowdown(arguments);
    }
    RunJob(job);
    return 0;
  }
  if (Contains(options->engines, kPrevious)) {
    CheckPreviousProgram(options->previous + "/firn-bench");
  }
  CatchInterrupts();
  const ScratchDirectory scratch(options->data);
  Report report(*options);
  if (!options->html.empty()) {  // Detect a missing matplotlib now rather than hours later.
    WriteHtml(report, scratch.path(), scratch.path() + "/empty.html");
  }
  for (const std::string& engine : MissingEngines()) {
    Log("firn bench: built without " + engine);
  }
  for (const std::string& path : options->add) {
    report.AddFile(path);
  }
  for (std::size_t i = 0; i < jobs.size() && !interrupted; ++i) {
    const Job& job = jobs[i];
    const std::string directory = scratch.path() + "/job" + std::to_string(i);
    const std::string program =
        job.engine->name == kPrevious ? options->previous + "/firn-bench" : "/proc/self/exe";
    Strings command = {program, "--job", std::to_string(i), "--job-directory", directory};
    command.insert(command.end(), arguments.begin(), arguments.end());
    std::ostringstream label;
    label << "part " << i + 1 << " of " << jobs.size() << ", repeat " << job.repeat << ", "
          << job.set << ", threads " << job.threads << ", " << job.EngineName() << " "
          << job.family->name;
    try {
      MemoryCgroup cgroup;
      if (job.family->larger_than_memory) {
        cgroup.Create(options->memory_limit_bytes);
      }
      std::filesystem::create_directory(directory);
      RunChild(command, cgroup, label.str(), report);
    } catch (const std::runtime_error& error) {
      report.AddFailure(error.what());
    }
    std::error_code ignored;
    std::filesystem::remove_all(directory, ignored);
  }
  using enum Report::Format;
  std::fputs(::isatty(STDERR_FILENO) == 1 ? "\r\033[K" : "", stderr);
  std::fputs(report.Tables(options->is_short ? kBrief : kText).c_str(), stdout);
  if (!options->json.empty()) {
    WriteFile(options->json, report.Json());
  }
  if (!options->markdown.empty()) {
    WriteFile(options->markdown, report.Tables(kMarkdown));
  }
  if (!options->html.empty()) {
    WriteHtml(report, scratch.path(), options->html);
  }
  Require(!interrupted, "interrupted");
  return report.failed() ? 1 : 0;
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn bench", firn::bench::Main, argc, argv);
}
