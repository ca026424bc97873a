namespace KvStore.Core.Io;

/// <summary>The clock seam. Any thread.</summary>
internal interface IClock
{
    /// <summary>Nanoseconds since boot, including suspend (CLOCK_BOOTTIME). Never runs backwards. For timeouts and staleness.</summary>
    long BootTimeNs { get; }

    /// <summary>Milliseconds since the Unix epoch (CLOCK_REALTIME). May jump. Only for timestamps and expiry.</summary>
    long WallMs { get; }

    /// <summary>Names the run of the kernel to which <see cref="BootTimeNs"/> belongs. 0 if it is unknown.</summary>
    internal ulong KernelId => 0;
}
