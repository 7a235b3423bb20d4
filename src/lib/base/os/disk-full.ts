/** The disk guard's refusal. It crosses process boundaries, where only an error's message survives. */
export const diskFullMessage = "the node's disk has too little free space";

export const isDiskGuardRefusal = (error: unknown): boolean => String(error).includes(diskFullMessage);
