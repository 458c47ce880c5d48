// Usage: node kafka.mjs BROKER TOPIC
// Prints the first record of a topic. The consumer has the defaults of kafkajs, and no plug-in.
import { Kafka } from "kafkajs";

const [broker, topic] = process.argv.slice(2);
const consumer = new Kafka({ brokers: [broker] }).consumer({ groupId: topic });

await consumer.connect();
await consumer.subscribe({ topic, fromBeginning: true });
await consumer.run({
  eachMessage({ message }) {
    process.stdout.write(message.value, () => process.exit());
  },
});
