// SPDX-License-Identifier: Apache-2.0
//
// Runs each job in a child process of this program, which reports progress and results as JSON
// lines on a pipe. A termination signal also kills the child and cleans up its directory and
// cgroup.
#pragma once

#include <string>
#include <vector>

#include "options.h"
#include "report.h"

namespace firn::bench {

class Conductor {
 public:
  // `arguments` is this program's command line, which the children parse again.
  Conductor(const BenchOptions& options, std::vector<std::string> arguments, Report& report)
      : options_(options), arguments_(std::move(arguments)), report_(report) {}

  // Runs all jobs under `directory`, which must exist. Records failed jobs in the report and
  // continues. Returns false if interrupted.
  bool RunAll(const std::string& directory);

 private:
  bool RunOne(std::size_t index, const std::string& directory);
  pid_t Start(const std::vector<std::string>& words, const std::string& group_file,
              int& pipe) const;
  bool ReadRows(int pipe, pid_t process);
  void TakeLine(const std::string& line);
  void ShowProgress();

  const BenchOptions& options_;
  const std::vector<std::string> arguments_;
  Report& report_;
  std::vector<PlannedJob> jobs_;
  std::size_t index_ = 0;
  std::string at_;  // The current row.
  SteadyClock::time_point began_;
  SteadyClock::time_point shown_;
};

// The child's entry point: runs the job that the options name and reports on stdout.
void RunAsJob(const BenchOptions& options);

}  // namespace firn::bench
