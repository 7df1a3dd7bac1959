// SPDX-License-Identifier: Apache-2.0
//
// `firn demo` starts a loopback cluster under load, injects faults from key presses or a script,
// then restarts all nodes and verifies every acknowledged write. It is single-threaded; load,
// checks and status polls run on the clients' threads.
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <utility>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/commands/demo_load.h"
#include "cli/commands/demo_script.h"
#include "cli/common/child_process.h"
#include "cli/common/command_line.h"
#include "cli/common/error_report.h"
#include "cli/common/input.h"
#include "cli/common/json_output.h"
#include "cli/common/key_presses.h"
#include "cli/common/path_kind.h"
#include "cli/common/terminal_size.h"
#include "cli/common/text_table.h"
#include "env/posix_descriptor.h"

namespace firn::cli {
namespace {

using std::chrono::milliseconds;
using Action = DemoStep::Action;

constexpr milliseconds kTick{100};
constexpr milliseconds kStartupTick{20};
constexpr milliseconds kStartMax{60'000};    // Startup timeout per node.
constexpr milliseconds kReportEvery{1'000};  // Progress interval without a terminal.
constexpr milliseconds kPollTimeout{400};
constexpr milliseconds kShutdownGrace{5'000};
constexpr const char* kAnyPort = "127.0.0.1:0";

volatile sig_atomic_t stop_requested = 0;

// Whether SIGINT, SIGTERM or SIGHUP has arrived since the first call, which installs the handlers.
bool StopRequested() {
  static const bool is_installed = [] {
    struct sigaction action{};
    action.sa_handler = [](int) { stop_requested = 1; };
    sigemptyset(&action.sa_mask);
    for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
      ::sigaction(signal, &action, nullptr);
    }
    return true;
  }();
  return is_installed && stop_requested != 0;
}

std::string Describe(const DemoLoad::Totals& totals) {
  return "acknowledged " + std::to_string(totals.acknowledged) + ", lost " +
         std::to_string(totals.lost) + ", unavailable " +
         std::to_string(totals.unavailable.count()) + " ms (longest " +
         std::to_string(totals.longest.count()) + " ms)";
}

const char* Verdict(const DemoLoad::Totals& totals, bool has_read_all) {
  if (totals.lost > 0) {
    return "FAILED: acknowledged writes were lost";
  }
  if (!has_read_all) {
    return "NOT VERIFIED: interrupted before the final read";
  }
  return totals.acknowledged == 0 ? "NOT VERIFIED: no write was acknowledged"
                                  : "PASSED: the cluster has every acknowledged write";
}

std::string Seconds(milliseconds duration) {
  char text[32];
  std::snprintf(text, sizeof text, "%7.1f s", static_cast<double>(duration.count()) / 1000);
  return text;
}

// Redraws a panel below the regular output, if that is a terminal.
class DemoTerminal {
 public:
  bool draws() const { return draws_; }

  // Replaces the previous panel. A short terminal omits the table, to keep the last events in view.
  void Draw(const std::string& table, const std::string& status) {
    constexpr std::size_t kEventRows = 3;
    const TerminalSize size = TerminalSize::Of(stdout);
    const std::string whole = "\n" + table + "\n" + status;
    const std::string panel =
        size.Fit(size.RowsOf(whole) + kEventRows < size.rows ? whole : status);
    ReplacePanel(panel);
    drawn_rows_ = size.RowsOf(panel);
  }

  // Prints a permanent line.
  void Print(const std::string& line) { ReplacePanel(line + "\n"); }

 private:
  void ReplacePanel(const std::string& text) {
    if (drawn_rows_ > 0) {
      std::printf("\x1b[%zuA\x1b[J", std::exchange(drawn_rows_, 0));
    }
    std::fwrite(text.data(), 1, text.size(), stdout);
    std::fflush(stdout);
  }

  bool draws_ = ::isatty(STDOUT_FILENO) != 0;
  std::size_t drawn_rows_ = 0;
};

// A `firn serve` process with its own directory. It keeps its client address and its page
// across restarts.
struct DemoNode {
  enum class State : std::uint8_t { kRunning, kPaused, kDead };

  // Launches the process without waiting for it. A new node without `join` bootstraps the cluster.
  Result<void> Start(const std::string& join = "") {
    FIRN_TRY_ASSIGN(const std::string program, OwnProgram());
    if (::mkdir(directory.c_str(), 0755) != 0 && errno != EEXIST) {
      return posix::SystemError("create", directory, errno);
    }
    const std::string ready = directory + "/ready";
    ::unlink(ready.c_str());
    std::vector<std::string> words = {program,         "serve",
                                      "--data",        directory + "/data",
                                      "--listen",      address.empty() ? kAnyPort : address,
                                      "--peer-listen", kAnyPort,
                                      "--http-listen", page.empty() ? kAnyPort : page,
                                      "--ready-file",  ready};
    if (!join.empty()) {
      words.insert(words.end(), {"--join", join});
    }
    FIRN_TRY_ASSIGN(process, ChildProcess::Start(std::move(words), directory + "/log"));
    state = State::kRunning;
    return {};
  }

  // Reads the address once the node is serving. Returns an Error if it never will.
  Result<bool> IsReady() {
    if (process.HasEnded()) {
      return Error{ErrorCode::kIo, "a node exited during startup; see " + directory + "/log"};
    }
    const JsonView ready = JsonView::Parse(ReadInput(directory + "/ready", nullptr).value_or(""));
    if (ready["client"].IsString()) {
      address = ready["client"].String();
      page = ready["http"].String();
    }
    return !address.empty();
  }

  // Returns false if the node is already in the requested state.
  Result<bool> Apply(Action action) {
    const State before = state;
    if (action == Action::kKill) {
      process.Kill();
      state = State::kDead;
    } else if (action == Action::kPause && state == State::kRunning) {
      process.Signal(SIGSTOP);
      state = State::kPaused;
    } else if (action == Action::kRestart && state == State::kPaused) {
      process.Signal(SIGCONT);
      state = State::kRunning;
    } else if (action == Action::kRestart && state == State::kDead) {
      FIRN_TRY(Start());
    }
    return state != before;
  }

  // Refreshes `state` and `status`, and starts another status request unless one is in flight.
  void Poll(client::Client& poller) FIRN_EXCLUDES(mutex) {
    if (process.HasEnded()) {
      state = State::kDead;
    }
    {
      const MutexLock lock(mutex);
      status = polled;
      if (std::exchange(is_polling, true)) {
        return;
      }
    }
    poller.Start(v1::GetStatusRequest(), {.timeout = kPollTimeout, .endpoint = address},
                 [this](const client::Reply<v1::GetStatusResponse>& reply) {
                   const MutexLock lock(mutex);
                   is_polling = false;
                   polled = reply ? std::optional(*reply) : std::nullopt;
                 });
  }

  std::string Role() const {
    if (state != State::kRunning) {
      return state == State::kDead ? "dead" : "paused";
    }
    if (!status) {
      return "does not answer";
    }
    switch (status->role()) {
      case v1::ROLE_LEADER: return "leader";
      case v1::ROLE_CANDIDATE: return "candidate";
      case v1::ROLE_LEARNER: return "learner";
      default: return "follower";
    }
  }

  int id = 0;
  std::string directory;
  std::string address;  // Empty until the node is ready.
  std::string page;     // Likewise.
  ChildProcess process;
  State state = State::kDead;
  std::optional<v1::GetStatusResponse> status;  // Empty if the node does not respond.
  Mutex mutex;
  bool is_polling FIRN_GUARDED_BY(mutex) = false;
  std::optional<v1::GetStatusResponse> polled FIRN_GUARDED_BY(mutex);
};

class Demo {
 public:
  Demo(int nodes, std::vector<DemoStep> script)
      : nodes_(static_cast<std::size_t>(nodes)), script_(std::move(script)) {}

  ~Demo() {
    load_.reset();
    poller_.reset();
    std::vector<ChildProcess*> processes;
    processes.reserve(nodes_.size());
    for (DemoNode& node : nodes_) {
      processes.push_back(&node.process);
    }
    EndAll(processes, kShutdownGrace);
  }

  // Returns kFailed if a write was lost, and kClosed if a signal interrupts the startup.
  Result<int> Run(const std::string& directory, int writers, double seconds) {
    FIRN_TRY(Start(directory, writers));
    started_ = clock_.Now();
    for (char key = 0; key != 'q' && !StopRequested() && !IsOver(seconds);) {
      key = keys_.Next(kTick);
      Poll();
      FIRN_TRY(HandleKey(key));
      FIRN_TRY(FollowScript());
      NoteQuorum();
      Show();
    }
    return VerifyWrites();
  }

 private:
  milliseconds Elapsed() const {
    return std::chrono::duration_cast<milliseconds>(clock_.Now() - started_);
  }

  bool IsOver(double seconds) const {
    if (seconds > 0) {
      return static_cast<double>(Elapsed().count()) >= seconds * 1000;
    }
    return !script_.empty() && next_step_ == script_.size() && Elapsed() >= step_due_;
  }

  // Waits for a startup condition. The log of `node` explains a timeout.
  Result<void> Await(const DemoNode& node, const std::function<Result<bool>()>& condition) {
    const std::chrono::nanoseconds deadline = clock_.Now() + kStartMax;
    while (!StopRequested()) {
      FIRN_TRY_ASSIGN(const bool holds, condition());
      if (holds) {
        return {};
      }
      if (clock_.Now() > deadline) {
        return Error{ErrorCode::kIo, "startup timed out; see " + node.directory + "/log"};
      }
      keys_.Next(kStartupTick);
    }
    return Error{ErrorCode::kClosed, "interrupted"};
  }

  Result<void> Start(const std::string& directory, int writers) {
    std::vector<std::string> endpoints;
    std::string joined;
    for (DemoNode& node : nodes_) {
      node.id = static_cast<int>(endpoints.size()) + 1;
      node.directory = directory + "/node" + std::to_string(node.id);
      FIRN_TRY(node.Start(nodes_.front().address));
      FIRN_TRY(Await(node, [&] { return node.IsReady(); }));
      terminal_.Print("node " + std::to_string(node.id) + " serves at " + node.address);
      endpoints.push_back(node.address);
      joined += (joined.empty() ? "" : ",") + node.address;
    }
    FIRN_TRY_ASSIGN(poller_, client::Client::Make({.endpoints = endpoints}));
    // Until all nodes are voters, losing a single one may break the quorum.
    FIRN_TRY(Await(nodes_.front(), [this] {
      Poll();
      return leader_ != nullptr &&
             std::count_if(leader_->status->members().begin(), leader_->status->members().end(),
                           std::not_fn(&v1::Member::is_learner)) == std::ssize(nodes_);
    }));
    FIRN_TRY_ASSIGN(load_, DemoLoad::Make(endpoints, writers));
    terminal_.Print("the live page: http://" + nodes_.back().page + "/");
    terminal_.Print("from another terminal: firn status --endpoints " + joined);
    load_->Start();
    return {};
  }

  void Poll() {
    leader_ = nullptr;
    for (DemoNode& node : nodes_) {
      node.Poll(*poller_);
      if (node.status && node.status->role() == v1::ROLE_LEADER &&
          (leader_ == nullptr || node.status->term() >= leader_->status->term())) {
        leader_ = &node;
      }
    }
  }

  Result<void> HandleKey(char key) {
    if (key == 'p') {
      FIRN_TRY_ASSIGN(const bool found,
                      RunStep({.action = Action::kPause, .node = DemoStep::kLeader}));
      if (!found) {
        terminal_.Print("there is currently no leader");
      }
    } else if (key == 'r') {
      FIRN_TRY(RunStep({.action = Action::kRestart, .node = DemoStep::kAll}));
    } else if (key >= '1' && key <= '9') {
      FIRN_TRY(RunStep({.action = Action::kKill, .node = key - '0'}));
    }
    return {};
  }

  Result<void> FollowScript() {
    while (next_step_ < script_.size() && Elapsed() >= step_due_) {
      const DemoStep& step = script_[next_step_];
      if (step.action == Action::kWait) {
        step_due_ = Elapsed() + step.duration;
      } else {
        FIRN_TRY_ASSIGN(const bool was_done, RunStep(step));
        if (!was_done) {
          return {};  // Retry on the next tick.
        }
      }
      ++next_step_;
    }
    return {};
  }

  bool Matches(const DemoNode& node, int target) const {
    const bool is_running = node.state == DemoNode::State::kRunning;
    switch (target) {
      case DemoStep::kAll: return true;
      case DemoStep::kLeader: return is_running && &node == leader_;
      case DemoStep::kFollower: return is_running && leader_ != nullptr && &node != leader_;
      default: return node.id == target;
    }
  }

  // Returns false if no node currently matches the step.
  Result<bool> RunStep(const DemoStep& step) {
    const bool restarts = step.action == Action::kRestart;
    const char* event = restarts                       ? "brought back"
                        : step.action == Action::kKill ? "killed"
                                                       : "paused";
    for (DemoNode& node : nodes_) {
      if (!Matches(node, step.node)) {
        continue;
      }
      FIRN_TRY_ASSIGN(const bool changed, node.Apply(step.action));
      if (changed) {
        terminal_.Print(Seconds(Elapsed()) + "  node " + std::to_string(node.id) +
                        (&node == leader_ && !restarts ? ", the leader, was " : " was ") + event);
      }
      if (step.node != DemoStep::kAll) {
        return true;
      }
    }
    return step.node == DemoStep::kAll;
  }

  std::size_t CountRunning() const {
    return static_cast<std::size_t>(
        std::ranges::count(nodes_, DemoNode::State::kRunning, &DemoNode::state));
  }

  void NoteQuorum() {
    const std::size_t quorum = nodes_.size() / 2 + 1;
    const std::size_t running = CountRunning();
    if (std::exchange(has_quorum_, running >= quorum) == (running >= quorum)) {
      return;
    }
    const std::string count =
        std::to_string(running) + " of " + std::to_string(nodes_.size()) + " nodes run";
    terminal_.Print(Seconds(Elapsed()) + (has_quorum_
                                              ? "  the quorum is back: " + count
                                              : "  no quorum: " + count + ", and writes wait for " +
                                                    std::to_string(quorum)));
  }

  void Show() {
    const DemoLoad::Totals totals = load_->totals();
    const milliseconds window = Elapsed() - reported_;
    const bool is_due = window >= kReportEvery;
    if (is_due) {
      reported_ += window;
      writes_per_second_ =
          (totals.acknowledged - std::exchange(reported_writes_, totals.acknowledged)) * 1000 /
          static_cast<std::uint64_t>(window.count());
    }
    const std::string time = Seconds(Elapsed()) + "  ";
    const std::string rate =
        has_quorum_ ? std::to_string(writes_per_second_) + " writes/s" : "no quorum";
    if (terminal_.draws()) {
      std::vector<TextRow> rows{{"NODE", "ADDRESS", "PAGE", "STATE", "TERM", "APPLIED"}};
      for (const DemoNode& node : nodes_) {
        rows.push_back({std::to_string(node.id), node.address, "http://" + node.page + "/",
                        node.Role(), node.status ? std::to_string(node.status->term()) : "",
                        node.status ? std::to_string(node.status->applied_index()) : ""});
      }
      const std::string keys =
          "press 1 to " + std::to_string(nodes_.size()) +
          " to kill a node, p to pause the leader, r to restart all, q to quit\n";
      terminal_.Draw(TextTable(rows),
                     time + rate + "\n" + Describe(totals) + "\n" + (script_.empty() ? keys : ""));
    } else if (is_due) {
      terminal_.Print(time + Describe(totals) + ", " + rate);
    }
  }

  // Skips the restart and the final scan after a stop signal.
  Result<int> VerifyWrites() {
    load_->Stop();
    DemoLoad::Totals totals = load_->totals();
    const bool reads_all = !StopRequested();
    if (reads_all) {
      FIRN_TRY(RunStep({.action = Action::kRestart, .node = DemoStep::kAll}));
      terminal_.Print("reading everything that was acknowledged");
      const client::Reply<std::uint64_t> missing = load_->CountMissing();
      if (!missing) {
        return Error{ErrorCode::kIo, "the cluster did not recover: " + missing.error().Describe()};
      }
      totals.lost = std::max(totals.lost, *missing);
    }
    terminal_.Print(Describe(totals) + ", " + std::to_string(totals.checked) +
                    " read back on the way. " + Verdict(totals, reads_all));
    return totals.lost == 0 ? kOk : kFailed;
  }

  std::vector<DemoNode> nodes_;
  const DemoNode* leader_ = nullptr;  // The node that claims leadership in the highest term.
  const std::vector<DemoStep> script_;
  const MonotonicClock clock_;
  DemoTerminal terminal_;
  KeyPresses keys_;
  std::unique_ptr<client::Client> poller_;
  std::unique_ptr<DemoLoad> load_;
  std::chrono::nanoseconds started_{0};
  std::size_t next_step_ = 0;
  std::chrono::milliseconds step_due_{0};
  std::chrono::milliseconds reported_{0};
  std::uint64_t reported_writes_ = 0;
  std::uint64_t writes_per_second_ = 0;
  bool has_quorum_ = true;
};

// Creates `path`, or a temporary directory if it is empty.
Result<std::string> CreateDemoDirectory(std::string path) {
  std::error_code error;
  if (path.empty()) {
    path = std::filesystem::temp_directory_path(error) / "firn-demo-XXXXXX";
    error.assign(::mkdtemp(path.data()) == nullptr ? errno : 0, std::generic_category());
  } else {
    FIRN_TRY(RequireTarget(path, {PathKind::kDemo}));
    std::filesystem::create_directories(path, error);
  }
  return error ? posix::SystemError("create", path, error.value()) : Result<std::string>(path);
}

}  // namespace

void AddDemoCommand(const Command& firn) {
  const Command command =
      firn.Add("demo", "Run a local cluster under load and inject faults", R"(Examples:
  firn demo                                        keys: 1-5 kill, p pause, r restart, q quit
  firn demo --script 'kill leader; wait 3; restart; wait 2'
  firn demo --nodes 3 --script 'pause leader; wait 5; restart' --seconds 10

Starts nodes on free loopback ports and reports acknowledged writes, lost writes and downtime.
Script steps are kill TARGET, pause TARGET, restart [NODE] and wait SECONDS, where TARGET is leader,
follower or a node ID. Finally restarts all nodes and verifies every write.
Ctrl-C stops all nodes.)");
  const auto& data = command.Option("--data", "Keep the nodes' data and logs in this directory");
  const int& nodes = command.Option("--nodes", "Number of nodes", 5, InRange(1, 9));
  const int& writers = command.Option("--writers", "Concurrent writers", 8, InRange(1, 999));
  const auto& script = command.Option("--script", "Fault injection steps, separated by semicolons");
  const double& seconds =
      command.Option<double>("--seconds", "Duration [until the script ends or you quit]");
  command.argument("--seconds").Duration();
  command.Run([&]() -> Result<int> {
    const auto steps = seconds >= 0
                           ? ParseDemoScript(script, nodes)
                           : Error{ErrorCode::kInvalidArgument, "--seconds must not be negative"};
    if (!steps) {
      Fail("demo", steps.error());
      return kUsage;
    }
    StopRequested();  // Installs the signal handlers for a clean shutdown.
    FIRN_TRY_ASSIGN(const std::string directory, CreateDemoDirectory(data));
    Result<int> result = Demo(nodes, *steps).Run(directory, writers, seconds);
    if (result ? *result != kOk : result.error().code != ErrorCode::kClosed) {
      return result;  // Keep the logs.
    }
    if (data.empty()) {
      std::error_code ignored;
      std::filesystem::remove_all(directory, ignored);
    }
    return kOk;
  });
}

}  // namespace firn::cli
