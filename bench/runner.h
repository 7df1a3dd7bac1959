// SPDX-License-Identifier: Apache-2.0
//
// Runs one family of workloads on one engine.
#pragma once

#include <string>

#include "engines.h"
#include "workloads.h"

namespace firn::bench {

struct Job {
  std::string set;
  int repeat = 1;
  const EngineKind* engine = nullptr;
  const Family* family = nullptr;
  EntryFormat format{};
  std::uint64_t entries = 0;
  std::uint64_t reads = 0;
  std::uint64_t syncs = 0;
  unsigned threads = 1;
  EngineOptions options{};  // The directory must exist and be exclusive to this job.
  std::uint64_t seed = 1;
  double sustained_seconds = 60;
  double scale = 1;  // Already applied to `entries`.

  std::string EngineName() const { return engine->NameWith(options); }
};

// Prints JSON lines to stdout: {"begin": name} before each workload, and then its results as
// elements of the report's "runs" array. Needs a process that has never opened an engine.
void RunJob(const Job& job);

}  // namespace firn::bench
