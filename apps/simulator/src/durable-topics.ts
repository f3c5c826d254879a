/** The topic of the durable jobs, and the topic of their children. */
export const DURABLE_TOPICS = ['documents', 'pages'] as const;

export const isDurableTopic = (name: string): boolean =>
  DURABLE_TOPICS.some((each) => each === name);

/** The topic of the durable jobs that emit output, read a signal queue and hold their key, and of their children. */
export const CHATS = 'chats';
export const CHAT_QUEUE = 'message';
