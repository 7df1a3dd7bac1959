// SPDX-License-Identifier: Apache-2.0
#include "sstable/packing_memory.h"

#include <algorithm>

namespace firn {

PackingMemory::Reservation::Reservation(PackingMemory* memory) : memory_(memory) {
  if (memory == nullptr) {
    return;
  }
  MutexLock lock(memory->mutex_);
  while (memory->used_bytes_ > 0 && memory->used_bytes_ + kEncoderBytes > memory->bytes_max_) {
    memory->released_.Wait(memory->mutex_);
  }
  memory->used_bytes_ += kEncoderBytes;
  memory->peak_bytes_ = std::max(memory->peak_bytes(), memory->used_bytes_);
}

PackingMemory::Reservation::~Reservation() {
  if (memory_ != nullptr) {
    MutexLock lock(memory_->mutex_);
    memory_->used_bytes_ -= kEncoderBytes;
    memory_->released_.NotifyOne();
  }
}

void PackingMemory::ResetPeak() {
  MutexLock lock(mutex_);
  peak_bytes_ = used_bytes_;
}

}  // namespace firn
