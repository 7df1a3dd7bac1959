// SPDX-License-Identifier: Apache-2.0
#include "env/testing/simulated_disk.h"

#include <optional>

namespace firn {
namespace {

bool ChangesDisk(OperationKind kind) {
  using enum OperationKind;
  return kind != kOpen && kind != kRead && kind != kList && kind != kLock && kind != kLend;
}

}  // namespace

void SimulatedDisk::Mount() {
  files_ = std::make_shared<FaultyFileSystem>(content_);
  has_crashed_ = false;
}

void SimulatedDisk::Crash(CrashKind kind, Random& random) {
  if (kind == CrashKind::kKill) {
    content_ = content_->CloneAfterKillInWrite(random);
  } else {
    content_ = content_->CloneAfterPowerLoss(random, std::nullopt, Tear::kSectors);
    ++power_losses_;
  }
  has_crashed_ = true;
  if (on_crash) {
    on_crash();
  }
}

void SimulatedDisk::PlanCrash(const PlannedCrash& plan) {
  operations_left_ = plan.nth;
  files_->SetHook([this, plan](const Operation& operation) {
    if (!has_crashed_ && ChangesDisk(operation.kind) && operation.path.contains(plan.name_part) &&
        --operations_left_ == 0) {
      ++interrupted_writes_;
      Random random(plan.seed);
      Crash(plan.kind, random);
    }
  });
}

}  // namespace firn
