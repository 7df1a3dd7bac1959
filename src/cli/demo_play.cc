// SPDX-License-Identifier: Apache-2.0
#include "cli/demo_play.h"

#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "cli/input.h"
#include "cli/output.h"

namespace firn::cli {

// --- Driver.

namespace {

using std::chrono::milliseconds;
using Deed = DemoStep::Deed;
using State = DemoCluster::State;

constexpr milliseconds kTurn{100};
constexpr milliseconds kStartTurn{20};
constexpr milliseconds kStartMax{60'000};    // Startup timeout per node.
constexpr milliseconds kReportEvery{1'000};  // Progress interval without a terminal.

std::string Describe(const DemoLoad::Tally& tally) {
  return "acknowledged " + std::to_string(tally.acknowledged) + ", lost " +
         std::to_string(tally.lost) + ", unavailable " + std::to_string(tally.unavailable.count()) +
         " ms (longest " + std::to_string(tally.longest.count()) + " ms)";
}

std::string Seconds(milliseconds duration) {
  char text[32];
  std::snprintf(text, sizeof text, "%7.1f s", static_cast<double>(duration.count()) / 1000);
  return text;
}

const char* PastOf(Deed deed) {
  switch (deed) {
    case Deed::kKill: return "killed";
    case Deed::kPause: return "paused";
    case Deed::kRestart: return "brought back";
    case Deed::kWait: break;
  }
  return "";
}

std::string RoleOf(State state, const std::optional<v1::GetStatusResponse>& status) {
  if (state != State::kRuns) {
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

}  // namespace

milliseconds DemoPlay::Elapsed() const {
  return std::chrono::duration_cast<milliseconds>(clock_.Now() - started_);
}

Result<bool> DemoPlay::Run() {
  FIRN_TRY_ASSIGN(const bool have_started, StartNodes());
  if (!have_started) {
    return true;
  }
  FIRN_TRY_ASSIGN(const bool all_vote, BeginLoad());
  if (!all_vote) {
    return true;
  }
  started_ = clock_.Now();
  while (!IsOver()) {
    FIRN_TRY(Turn());
  }
  return CheckAnswer();
}

Result<bool> DemoPlay::StartNodes() {
  for (int node = 0; node < arguments_.nodes; ++node) {
    FIRN_TRY(cluster_.AddNode());
    FIRN_TRY_ASSIGN(const bool is_ready, AwaitLast());
    if (!is_ready) {
      return false;
    }
    terminal_.Say("node " + std::to_string(node + 1) + " serves at " + cluster_.address(node));
  }
  return true;
}

// Until all nodes are voters, losing a single one may break the quorum.
Result<bool> DemoPlay::AwaitVotes() {
  const std::chrono::nanoseconds deadline = clock_.Now() + kStartMax;
  while (!StopRequested()) {
    board_->Ask();
    const int leader = board_->Leader();
    const auto statuses = board_->Statuses();
    if (leader >= 0 && statuses[static_cast<std::size_t>(leader)]) {
      const auto& members = statuses[static_cast<std::size_t>(leader)]->members();
      if (std::count_if(members.begin(), members.end(), [](const v1::Member& member) {
            return !member.is_learner();
          }) == cluster_.size()) {
        return true;
      }
    }
    if (clock_.Now() > deadline) {
      return Error{ErrorCode::kIo, "not all nodes get their votes; see " + cluster_.LogPath(0)};
    }
    terminal_.Key(kStartTurn);
  }
  return false;
}

Result<bool> DemoPlay::AwaitLast() {
  const std::chrono::nanoseconds deadline = clock_.Now() + kStartMax;
  while (!StopRequested()) {
    FIRN_TRY_ASSIGN(const bool is_ready, cluster_.LastIsReady());
    if (is_ready) {
      return true;
    }
    if (clock_.Now() > deadline) {
      return Error{ErrorCode::kIo, "node " + std::to_string(cluster_.size()) +
                                       " does not serve in time; see " +
                                       cluster_.LogPath(cluster_.size() - 1)};
    }
    terminal_.Key(kStartTurn);
  }
  return false;
}

Result<bool> DemoPlay::BeginLoad() {
  std::vector<std::string> endpoints;
  std::string joined;
  for (int node = 0; node < cluster_.size(); ++node) {
    endpoints.push_back(cluster_.address(node));
    joined += (node == 0 ? "" : ",") + endpoints.back();
  }
  FIRN_TRY_ASSIGN(board_, DemoBoard::Make(endpoints));
  FIRN_TRY_ASSIGN(const bool all_vote, AwaitVotes());
  if (!all_vote) {
    return false;
  }
  FIRN_TRY_ASSIGN(load_, DemoLoad::Make(endpoints, arguments_.writers));
  terminal_.Say("from another terminal: firn status --endpoints " + joined);
  if (script_.empty() && terminal_.draws()) {
    terminal_.Say("press 1 to " + std::to_string(cluster_.size()) +
                  " to kill a node, p to pause the leader, r to bring all back, q to end");
  }
  load_->Start();
  return true;
}

Result<void> DemoPlay::Turn() {
  const char key = terminal_.Key(kTurn);
  cluster_.Reap();
  board_->Ask();
  FIRN_TRY(Obey(key));
  FIRN_TRY(FollowScript());
  Show();
  return {};
}

bool DemoPlay::IsOver() const {
  if (StopRequested() || quits_) {
    return true;
  }
  if (arguments_.seconds > 0) {
    return static_cast<double>(Elapsed().count()) >= arguments_.seconds * 1000;
  }
  return !script_.empty() && next_step_ == script_.size() && Elapsed() >= step_due_;
}

Result<void> DemoPlay::Obey(char key) {
  DemoStep step{.deed = Deed::kWait};
  if (key == 'q') {
    quits_ = true;
  } else if (key == 'p') {
    step = {.deed = Deed::kPause, .node = DemoStep::kLeader};
  } else if (key == 'r') {
    step = {.deed = Deed::kRestart, .node = DemoStep::kAll};
  } else if (key >= '1' && key < '1' + cluster_.size()) {
    step = {.deed = Deed::kKill, .node = key - '0'};
  }
  if (step.deed != Deed::kWait) {
    FIRN_TRY_ASSIGN(const bool was_done, Do(step));
    if (!was_done) {
      terminal_.Say("nobody leads at the moment");
    }
  }
  return {};
}

Result<void> DemoPlay::FollowScript() {
  while (next_step_ < script_.size() && Elapsed() >= step_due_) {
    const DemoStep& step = script_[next_step_];
    if (step.deed == Deed::kWait) {
      step_due_ = Elapsed() + step.duration;
    } else {
      FIRN_TRY_ASSIGN(const bool was_done, Do(step));
      if (!was_done) {
        return {};  // Retry on the next turn.
      }
    }
    ++next_step_;
  }
  return {};
}

// Resolves a step's target to a node index, or -1 if none matches.
int DemoPlay::Whom(int node) const {
  const int leader = board_->Leader();
  if (node == DemoStep::kLeader) {
    return leader >= 0 && cluster_.state(leader) == State::kRuns ? leader : -1;
  }
  if (node > 0) {
    return node - 1;
  }
  for (int follower = 0; leader >= 0 && follower < cluster_.size(); ++follower) {
    if (follower != leader && cluster_.state(follower) == State::kRuns) {
      return follower;
    }
  }
  return -1;
}

Result<bool> DemoPlay::Do(const DemoStep& step) {
  if (step.node == DemoStep::kAll) {
    for (int node = 0; node < cluster_.size(); ++node) {
      FIRN_TRY(DoTo(step, node));
    }
    return true;
  }
  const int node = Whom(step.node);
  if (node < 0) {
    return false;
  }
  FIRN_TRY(DoTo(step, node));
  return true;
}

Result<void> DemoPlay::DoTo(const DemoStep& step, int node) {
  const State before = cluster_.state(node);
  switch (step.deed) {
    case Deed::kKill: cluster_.Kill(node); break;
    case Deed::kPause: cluster_.Pause(node); break;
    case Deed::kRestart: FIRN_TRY(cluster_.Restart(node)); break;
    case Deed::kWait: break;
  }
  if (cluster_.state(node) != before) {
    const std::string role = node == board_->Leader() ? ", the leader, was " : " was ";
    terminal_.Say(Seconds(Elapsed()) + "  node " + std::to_string(node + 1) +
                  (step.deed == Deed::kRestart ? " was " : role) + PastOf(step.deed));
  }
  return {};
}

void DemoPlay::Show() {
  if (terminal_.draws()) {
    terminal_.Draw(Panel());
  } else if (Elapsed() - reported_ >= kReportEvery) {
    reported_ = Elapsed();
    terminal_.Say(Seconds(reported_) + "  " + Describe(load_->tally()));
  }
}

std::string DemoPlay::Panel() const {
  std::vector<TextRow> rows{{"NODE", "ADDRESS", "STATE", "TERM", "APPLIED"}};
  const std::vector<std::optional<v1::GetStatusResponse>> statuses = board_->Statuses();
  for (int node = 0; node < cluster_.size(); ++node) {
    const auto& status = statuses[static_cast<std::size_t>(node)];
    rows.push_back({std::to_string(node + 1), cluster_.address(node),
                    RoleOf(cluster_.state(node), status),
                    status ? std::to_string(status->term()) : "",
                    status ? std::to_string(status->applied_index()) : ""});
  }
  return "\n" + TextTable(rows) + "\n" + Seconds(Elapsed()) + "  " + Describe(load_->tally()) +
         "\n";
}

// Skips the restart and the final scan after a stop signal.
Result<bool> DemoPlay::CheckAnswer() {
  load_->Stop();
  DemoLoad::Tally tally = load_->tally();
  if (!StopRequested()) {
    for (int node = 0; node < cluster_.size(); ++node) {
      FIRN_TRY(DoTo({.deed = Deed::kRestart}, node));
    }
    terminal_.Say("reading everything that was acknowledged");
    const client::Reply<std::uint64_t> missing = load_->CountMissing();
    if (!missing) {
      return Error{ErrorCode::kIo, "the cluster did not come back: " + missing.error().Describe()};
    }
    tally.lost = std::max(tally.lost, *missing);
  }
  terminal_.Say(Describe(tally) + ", " + std::to_string(tally.checked) + " read back on the way");
  return tally.lost == 0;
}

// --- Status polling.

namespace {

constexpr std::chrono::milliseconds kTimeout{400};

}  // namespace

DemoBoard::DemoBoard(std::vector<std::string> endpoints) {
  for (std::string& endpoint : endpoints) {
    nodes_.push_back({.endpoint = std::move(endpoint), .status = std::nullopt});
  }
}

Result<std::unique_ptr<DemoBoard>> DemoBoard::Make(std::vector<std::string> endpoints) {
  client::ClientOptions options;
  options.endpoints = endpoints;
  FIRN_TRY_ASSIGN(std::unique_ptr<client::Client> client, client::Client::Make(options));
  std::unique_ptr<DemoBoard> board(new DemoBoard(std::move(endpoints)));
  board->client_ = std::move(client);
  return board;
}

void DemoBoard::Ask() {
  std::vector<std::pair<std::size_t, std::string>> asked;
  {
    const MutexLock lock(mutex_);
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (!std::exchange(nodes_[i].is_asked, true)) {
        asked.emplace_back(i, nodes_[i].endpoint);
      }
    }
  }
  for (const auto& [i, endpoint] : asked) {
    client_->Start(v1::GetStatusRequest(), {.timeout = kTimeout, .endpoint = endpoint},
                   [this, i](const client::Reply<v1::GetStatusResponse>& reply) {
                     const MutexLock lock(mutex_);
                     nodes_[i].is_asked = false;
                     nodes_[i].status = reply ? std::optional(*reply) : std::nullopt;
                   });
  }
}

std::vector<std::optional<v1::GetStatusResponse>> DemoBoard::Statuses() const {
  const MutexLock lock(mutex_);
  std::vector<std::optional<v1::GetStatusResponse>> statuses;
  statuses.reserve(nodes_.size());
  for (const Node& node : nodes_) {
    statuses.push_back(node.status);
  }
  return statuses;
}

int DemoBoard::Leader() const {
  const MutexLock lock(mutex_);
  int leader = -1;
  std::uint64_t term = 0;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    const std::optional<v1::GetStatusResponse>& status = nodes_[i].status;
    if (status && status->role() == v1::ROLE_LEADER && status->term() >= term) {
      leader = static_cast<int>(i);
      term = status->term();
    }
  }
  return leader;
}

// --- Node processes.

namespace {

constexpr const char* kAnyPort = "127.0.0.1:0";

}  // namespace

Result<void> DemoCluster::Start(Node& node, const std::string& join) {
  const std::string ready = node.directory + "/ready";
  ::unlink(ready.c_str());
  std::vector<std::string> words = {program_,        "serve",
                                    "--data",        node.directory + "/data",
                                    "--listen",      node.address.empty() ? kAnyPort : node.address,
                                    "--peer-listen", kAnyPort,
                                    "--http-listen", kAnyPort,
                                    "--ready-file",  ready};
  if (!join.empty()) {
    words.insert(words.end(), {"--join", join});
  }
  FIRN_TRY_ASSIGN(node.process, ChildProcess::Start(std::move(words), node.directory + "/log"));
  node.state = State::kRuns;
  return {};
}

Result<void> DemoCluster::AddNode() {
  const std::string join = nodes_.empty() ? "" : nodes_.front().address;
  Node node{.directory = directory_ + "/node" + std::to_string(nodes_.size() + 1)};
  if (::mkdir(node.directory.c_str(), 0755) != 0 && errno != EEXIST) {
    return Error{ErrorCode::kIo,
                 "make " + node.directory + ": " + std::generic_category().message(errno)};
  }
  nodes_.push_back(std::move(node));
  return Start(nodes_.back(), join);
}

Result<bool> DemoCluster::LastIsReady() {
  Node& node = nodes_.back();
  if (HasEnded(node)) {
    return Error{ErrorCode::kIo, "node " + std::to_string(nodes_.size()) +
                                     " ended before it served; see " + node.directory + "/log"};
  }
  if (::access((node.directory + "/ready").c_str(), R_OK) != 0) {
    return false;
  }
  FIRN_TRY(ReadAddress(node));
  return true;
}

Result<void> DemoCluster::ReadAddress(Node& node) {
  FIRN_TRY_ASSIGN(const std::string text, ReadInput(node.directory + "/ready", nullptr));
  const auto json = nlohmann::json::parse(text, nullptr, false);
  if (!json.is_object() || !json.contains("client") || !json["client"].is_string()) {
    return Error{ErrorCode::kCorruption, node.directory + "/ready: names no client address"};
  }
  node.address = json["client"].get<std::string>();
  return {};
}

bool DemoCluster::HasEnded(Node& node) {
  if (node.process.HasEnded()) {
    node.state = State::kDead;
  }
  return node.process.id() < 0;
}

void DemoCluster::Reap() {
  for (Node& node : nodes_) {
    HasEnded(node);
  }
}

void DemoCluster::Kill(int node) {
  At(node).process.Kill();
  At(node).state = State::kDead;
}

void DemoCluster::Pause(int node) {
  if (At(node).state == State::kRuns) {
    At(node).process.Signal(SIGSTOP);
    At(node).state = State::kPaused;
  }
}

Result<void> DemoCluster::Restart(int node) {
  Node& restarted = At(node);
  if (restarted.state == State::kPaused) {
    restarted.process.Signal(SIGCONT);
    restarted.state = State::kRuns;
  } else if (restarted.state == State::kDead) {
    return Start(restarted, "");
  }
  return {};
}

void DemoCluster::Stop(std::chrono::milliseconds patience) {
  std::vector<ChildProcess*> processes;
  processes.reserve(nodes_.size());
  for (Node& node : nodes_) {
    processes.push_back(&node.process);
  }
  EndAll(processes, patience);
  Reap();
}

// --- Terminal.

namespace {

volatile sig_atomic_t told_to_stop = 0;

void NoteStop(int) { told_to_stop = 1; }

}  // namespace

bool StopRequested() {
  static const bool is_installed = [] {
    struct sigaction action{};
    action.sa_handler = NoteStop;
    sigemptyset(&action.sa_mask);
    for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
      ::sigaction(signal, &action, nullptr);
    }
    return true;
  }();
  return is_installed && told_to_stop != 0;
}

DemoTerminal::DemoTerminal() : draws_(::isatty(STDOUT_FILENO) != 0) {
  if (::isatty(STDIN_FILENO) == 0 || ::tcgetattr(STDIN_FILENO, &former_) != 0) {
    return;
  }
  termios changed = former_;
  changed.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
  has_keys_ = ::tcsetattr(STDIN_FILENO, TCSANOW, &changed) == 0;
}

DemoTerminal::~DemoTerminal() {
  if (has_keys_) {
    ::tcsetattr(STDIN_FILENO, TCSANOW, &former_);
  }
}

char DemoTerminal::Key(std::chrono::milliseconds limit) {
  pollfd input{.fd = has_keys_ ? STDIN_FILENO : -1, .events = POLLIN, .revents = 0};
  char key = 0;
  if (::poll(&input, 1, static_cast<int>(limit.count())) > 0 &&
      ::read(STDIN_FILENO, &key, 1) != 1) {
    has_keys_ = false;  // The terminal is gone.
    return 0;
  }
  return key;
}

void DemoTerminal::Erase() {
  if (drawn_lines_ > 0) {
    std::printf("\x1b[%dA\x1b[J", drawn_lines_);
    drawn_lines_ = 0;
  }
}

void DemoTerminal::Say(const std::string& line) {
  Erase();
  std::printf("%s\n", line.c_str());
  std::fflush(stdout);
}

void DemoTerminal::Draw(const std::string& panel) {
  if (!draws_) {
    return;
  }
  Erase();
  std::fwrite(panel.data(), 1, panel.size(), stdout);
  std::fflush(stdout);
  drawn_lines_ = static_cast<int>(std::count(panel.begin(), panel.end(), '\n'));
}

}  // namespace firn::cli
