/*
 * Moves the clocks of the processes that preload it. CHAOS_CLOCK names a file with the offsets, which may change while
 * they run. The kernel keeps the real time, so absolute deadlines are moved back. A running wait keeps its length.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_SECOND INT64_C(1000000000)
#define MAX_DESCRIPTORS 65536

/* The C library's function of this name. */
#define ORIGINAL(name) ({ static typeof(name) *found; found ? found : (found = look_up(RTLD_NEXT, #name)); })

struct offsets
{
    int64_t wall_ns; /* It moves only the wall clock. */
    int64_t age_ns;  /* It moves the wall, monotonic and boot clocks. */
};

static struct offsets no_offsets;
static volatile struct offsets *offsets = &no_offsets;
static clockid_t clock_of_timer[MAX_DESCRIPTORS];

__attribute__((constructor)) static void attach(void)
{
    const char *path = getenv("CHAOS_CLOCK");
    int descriptor = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (descriptor < 0) return;
    void *mapped = mmap(NULL, sizeof(struct offsets), PROT_READ, MAP_SHARED, descriptor, 0);
    if (mapped != MAP_FAILED) offsets = mapped;
    close(descriptor);
}

static void *look_up(void *handle, const char *name)
{
    static void *(*original)(void *, const char *);
    static const char *const versions[] = {"GLIBC_2.34", "GLIBC_2.17", "GLIBC_2.2.5"};
    for (int i = 0; original == NULL && i < 3; i++) original = dlvsym(RTLD_NEXT, "dlsym", versions[i]);
    return original(handle, name);
}

static int64_t offset_ns(clockid_t clock)
{
    switch (clock)
    {
        case CLOCK_REALTIME:
        case CLOCK_REALTIME_COARSE:
            return offsets->age_ns + offsets->wall_ns;
        case CLOCK_MONOTONIC:
        case CLOCK_MONOTONIC_COARSE:
        case CLOCK_MONOTONIC_RAW:
        case CLOCK_BOOTTIME:
            return offsets->age_ns;
        default:
            return 0;
    }
}

/* The sum is at least 1 ns, because the kernel refuses a negative time, and 0 disarms a timer. */
static struct timespec plus(const struct timespec *time, int64_t ns)
{
    __int128 sum = (__int128)time->tv_sec * NS_PER_SECOND + time->tv_nsec + ns;
    if (sum < 1) sum = 1;
    return (struct timespec){sum / NS_PER_SECOND, sum % NS_PER_SECOND};
}

int clock_gettime(clockid_t clock, struct timespec *time)
{
    int result = (int)syscall(SYS_clock_gettime, clock, time);
    if (result == 0) *time = plus(time, offset_ns(clock));
    return result;
}

int gettimeofday(struct timeval *time, void *obsolete_zone)
{
    struct timespec now;
    int result = clock_gettime(CLOCK_REALTIME, &now);
    TIMESPEC_TO_TIMEVAL(time, &now);
    return result;
}

time_t time(time_t *copy)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (copy) *copy = now.tv_sec;
    return now.tv_sec;
}

int pthread_cond_clockwait(
    pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock, const struct timespec *end)
{
    struct timespec real = plus(end, -offset_ns(clock));
    return ORIGINAL(pthread_cond_clockwait)(condition, mutex, clock, &real);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *end)
{
    /* No function returns the clock of a condition variable. glibc keeps it in this bit. */
    clockid_t clock = condition->__data.__wrefs & 2 ? CLOCK_MONOTONIC : CLOCK_REALTIME;
    return pthread_cond_clockwait(condition, mutex, clock, end);
}

int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *end)
{
    struct timespec real = plus(end, -offset_ns(clock));
    return ORIGINAL(sem_clockwait)(semaphore, clock, &real);
}

int sem_timedwait(sem_t *semaphore, const struct timespec *end)
{
    return sem_clockwait(semaphore, CLOCK_REALTIME, end);
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *remaining)
{
    struct timespec real = flags & TIMER_ABSTIME ? plus(time, -offset_ns(clock)) : *time;
    return ORIGINAL(clock_nanosleep)(clock, flags, &real, remaining);
}

int timerfd_create(clockid_t clock, int flags)
{
    int timer = ORIGINAL(timerfd_create)(clock, flags);
    if (timer >= 0) clock_of_timer[timer % MAX_DESCRIPTORS] = clock;
    return timer;
}

int timerfd_settime(int timer, int flags, const struct itimerspec *setting, struct itimerspec *previous)
{
    struct itimerspec real = *setting;
    if (timer >= 0 && flags & TFD_TIMER_ABSTIME && (real.it_value.tv_sec || real.it_value.tv_nsec))
        real.it_value = plus(&real.it_value, -offset_ns(clock_of_timer[timer % MAX_DESCRIPTORS]));
    return ORIGINAL(timerfd_settime)(timer, flags, &real, previous);
}

/* kvd and kvctl look these up in the C library by name, which would bypass the preload. */
void *dlsym(void *handle, const char *name)
{
    if (strcmp(name, "clock_gettime") == 0) return clock_gettime;
    if (strcmp(name, "timerfd_create") == 0) return timerfd_create;
    if (strcmp(name, "timerfd_settime") == 0) return timerfd_settime;
    return look_up(handle, name);
}
