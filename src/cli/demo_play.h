// SPDX-License-Identifier: Apache-2.0
//
// The parts of `firn demo`: status polling, node processes, the terminal and the driver. The driver
// starts the nodes under load, injects faults from key presses or a script, then restarts all nodes
// and verifies every acknowledged write. It is single-threaded; load, checks and polls run on the
// clients' threads.
#pragma once

#include <termios.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "cli/child_process.h"
#include "cli/demo_command.h"
#include "cli/demo_load.h"
#include "cli/demo_script.h"
#include "client/client.h"
#include "firn/result.h"

namespace firn::cli {

// --- Status polling.
//
// Polls each node's status asynchronously and caches the result. Thread-safe.

class DemoBoard {
 public:
  static Result<std::unique_ptr<DemoBoard>> Make(std::vector<std::string> endpoints);
  ~DemoBoard() { client_->Close(); }
  DemoBoard(const DemoBoard&) = delete;
  DemoBoard& operator=(const DemoBoard&) = delete;

  // Polls every node that has no poll in flight.
  void Ask() FIRN_EXCLUDES(mutex_);
  // Indexed by node from 0; nullopt if the node does not respond.
  std::vector<std::optional<v1::GetStatusResponse>> Statuses() const FIRN_EXCLUDES(mutex_);
  // Returns the index of the node that claims leadership in the highest term, or -1.
  int Leader() const FIRN_EXCLUDES(mutex_);

 private:
  struct Node {
    std::string endpoint;
    bool is_asked = false;
    std::optional<v1::GetStatusResponse> status;
  };

  explicit DemoBoard(std::vector<std::string> endpoints);

  std::unique_ptr<client::Client> client_;  // Set once, before any request starts.
  mutable Mutex mutex_;
  std::vector<Node> nodes_ FIRN_GUARDED_BY(mutex_);
};

// --- Node processes.
//
// Runs nodes on loopback, each in its own subdirectory. A node keeps its client address across
// restarts. Nodes are killed when this object is destroyed, or by the kernel when this process
// exits. Not thread-safe.

class DemoCluster {
 public:
  enum class State : std::uint8_t { kRuns, kPaused, kDead };

  // Nodes run `program`. `directory` must exist.
  DemoCluster(std::string program, std::string directory)
      : program_(std::move(program)), directory_(std::move(directory)) {}
  DemoCluster(const DemoCluster&) = delete;
  DemoCluster& operator=(const DemoCluster&) = delete;

  // Launches a node without waiting for it. The first bootstraps the cluster, the others join.
  Result<void> AddNode();
  // Returns whether the newest node is serving, or an Error if it never will.
  Result<bool> LastIsReady();

  int size() const { return static_cast<int>(nodes_.size()); }
  // Nodes are indexed from 0. Returns the client address, or "" until the node is ready.
  const std::string& address(int node) const { return At(node).address; }
  State state(int node) const { return At(node).state; }
  // Both do nothing if the node is already in that state.
  void Kill(int node);
  void Pause(int node);
  // Resumes a paused node or restarts a dead one.
  Result<void> Restart(int node);
  // Marks nodes that have exited as dead.
  void Reap();
  std::string LogPath(int node) const { return At(node).directory + "/log"; }

  // Sends SIGTERM to all nodes and kills those left after `patience`.
  void Stop(std::chrono::milliseconds patience);

 private:
  struct Node {
    std::string directory;
    std::string address{};
    ChildProcess process{};
    State state = State::kDead;
  };
  const Node& At(int node) const { return nodes_[static_cast<std::size_t>(node)]; }
  Node& At(int node) { return nodes_[static_cast<std::size_t>(node)]; }
  Result<void> Start(Node& node, const std::string& join);
  Result<void> ReadAddress(Node& node);
  // Returns whether the process has exited, and updates the node's state.
  static bool HasEnded(Node& node);

  const std::string program_;
  const std::string directory_;
  std::vector<Node> nodes_;
};

// --- Terminal.
//
// Reads key presses and redraws a panel below the regular output. Both are disabled without a
// terminal. Only one instance may exist per process.

class DemoTerminal {
 public:
  DemoTerminal();
  // Restores the terminal settings.
  ~DemoTerminal();
  DemoTerminal(const DemoTerminal&) = delete;
  DemoTerminal& operator=(const DemoTerminal&) = delete;

  // Waits for a key press. Returns 0 on timeout.
  char Key(std::chrono::milliseconds limit);
  // Prints a permanent line.
  void Say(const std::string& line);
  // Replaces the previous panel.
  void Draw(const std::string& panel);
  bool draws() const { return draws_; }

 private:
  void Erase();

  bool has_keys_ = false;
  bool draws_ = false;
  int drawn_lines_ = 0;
  termios former_{};
};

// Whether SIGINT, SIGTERM or SIGHUP has arrived since the first call, which installs the handlers.
bool StopRequested();

// --- Driver.

class DemoPlay {
 public:
  // `cluster` must be empty.
  DemoPlay(const DemoArguments& arguments, std::vector<DemoStep> script, DemoCluster& cluster)
      : arguments_(arguments), script_(std::move(script)), cluster_(cluster) {}

  // Blocks until the demo ends. Returns true if nothing was lost, or an Error if it had to abort.
  Result<bool> Run();

 private:
  std::chrono::milliseconds Elapsed() const;
  // These four return false if a stop signal interrupts them.
  Result<bool> StartNodes();
  Result<bool> AwaitLast();
  Result<bool> AwaitVotes();
  Result<bool> BeginLoad();
  Result<void> Turn();
  bool IsOver() const;
  Result<void> Obey(char key);
  Result<void> FollowScript();
  // Returns false if no node currently matches the step.
  Result<bool> Do(const DemoStep& step);
  Result<void> DoTo(const DemoStep& step, int node);
  int Whom(int node) const;
  void Show();
  std::string Panel() const;
  Result<bool> CheckAnswer();

  const DemoArguments arguments_;
  const std::vector<DemoStep> script_;
  DemoCluster& cluster_;
  const MonotonicClock clock_;
  DemoTerminal terminal_;
  std::unique_ptr<DemoBoard> board_;
  std::unique_ptr<DemoLoad> load_;
  std::chrono::nanoseconds started_{0};
  std::size_t next_step_ = 0;
  std::chrono::milliseconds step_due_{0};
  std::chrono::milliseconds reported_{0};
  bool quits_ = false;
};

}  // namespace firn::cli
