// node leader.mjs NAME: runs for election again and again, and works only while it leads.
import {setTimeout as sleep} from "node:timers/promises";
import {Lock} from "./tenure.mjs";

for (;;) {
    const lock = await Lock.acquire("/locks/app/election", 3);
    console.log(`leading, token ${lock.token}`);
    try {
        for (;;) {
            await lock.renew(300);
            await lock.save("/app/worker", process.argv[2]); // one step of the leader's work
            await sleep(200);
        }
    } catch (error) {
        console.log(`no longer leading: ${error.message}`);
        await lock.release();
    }
}
