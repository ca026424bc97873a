global using ClientReads = KvStore.Core.Node.Runtime.WorkerPool;
