// SPDX-License-Identifier: Apache-2.0
//
// Benchmarks a running cluster: fills it, then runs each workload or failure scenario. Not
// thread-safe. All methods block, and return kIo if the cluster fails or the user interrupts.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "load.h"
#include "measured_cluster.h"
#include "options.h"
#include "report.h"

namespace firn::bench {

class Measurement {
 public:
  // `options` and `cluster` must outlive this object. `report` receives each finished row.
  Measurement(const Options& options, MeasuredCluster& cluster, std::string system, int repeat,
              std::function<void(Row)> report)
      : options_(options),
        cluster_(cluster),
        system_(std::move(system)),
        repeat_(repeat),
        report_(std::move(report)) {}

  // Writes every key once, then measures all workloads in their order.
  Result<void> Run();

 private:
  struct Sample;

  Result<void> Fill();
  Result<void> MeasureLoad(Workload workload, std::size_t in_flight);
  Result<void> MeasureWatch(std::size_t watchers);
  Result<void> MeasureFailovers();
  Result<void> MeasureRestarts();
  Result<std::chrono::nanoseconds> OneFailover();
  Result<std::chrono::nanoseconds> OneRestart();
  Result<void> WriteForARow();
  Result<std::vector<std::string>> Addresses();
  Result<Sample> TakeSample() const;
  static std::map<std::string, double> FiguresOf(const Sample& before, const Sample& after,
                                                 const LoadFigures& load);
  LoadPlan PlanOf(Workload workload, std::size_t in_flight) const;
  Row NewRow(std::string name) const;

  const Options& options_;
  MeasuredCluster& cluster_;
  const std::string system_;
  const int repeat_;
  const std::function<void(Row)> report_;
};

}  // namespace firn::bench
