import CLinux

/// A mutex that one thread, its owner, holds nearly all the time. Other threads only try to take
/// it, so they never wait.
package struct OwnerLock: ~Copyable, @unchecked Sendable {
    private let mutex: UnsafeMutablePointer<pthread_mutex_t>

    package init() {
        mutex = .allocate(capacity: 1)
        pthread_mutex_init(mutex, nil)
    }

    deinit {
        pthread_mutex_destroy(mutex)
        mutex.deallocate()
    }

    /// Only the owner may call this.
    package func lock() { pthread_mutex_lock(mutex) }

    package func tryLock() -> Bool { pthread_mutex_trylock(mutex) == 0 }

    package func unlock() { pthread_mutex_unlock(mutex) }
}
